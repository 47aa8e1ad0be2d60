// Every handler asks the door of authorize.h for what its row of the dispatch table says. The door is this program's.
#include "broker/auth/authorize.h"

#include <set>
#include <utility>

#include "broker/handlers/dispatch.h"
#include "proto/messages/add_offsets_to_txn.h"
#include "proto/messages/add_partitions_to_txn.h"
#include "proto/messages/alter_configs.h"
#include "proto/messages/alter_partition_reassignments.h"
#include "proto/messages/api.h"
#include "proto/messages/api_versions.h"
#include "proto/messages/consumer_group_describe.h"
#include "proto/messages/consumer_group_heartbeat.h"
#include "proto/messages/create_partitions.h"
#include "proto/messages/delete_groups.h"
#include "proto/messages/delete_records.h"
#include "proto/messages/delete_topics.h"
#include "proto/messages/describe_client_quotas.h"
#include "proto/messages/describe_cluster.h"
#include "proto/messages/describe_configs.h"
#include "proto/messages/describe_groups.h"
#include "proto/messages/describe_log_dirs.h"
#include "proto/messages/describe_producers.h"
#include "proto/messages/describe_quorum.h"
#include "proto/messages/describe_topic_partitions.h"
#include "proto/messages/describe_transactions.h"
#include "proto/messages/describe_user_scram_credentials.h"
#include "proto/messages/elect_leaders.h"
#include "proto/messages/end_txn.h"
#include "proto/messages/fetch.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/heartbeat.h"
#include "proto/messages/incremental_alter_configs.h"
#include "proto/messages/init_producer_id.h"
#include "proto/messages/join_group.h"
#include "proto/messages/leave_group.h"
#include "proto/messages/list_config_resources.h"
#include "proto/messages/list_groups.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/list_partition_reassignments.h"
#include "proto/messages/list_transactions.h"
#include "proto/messages/metadata.h"
#include "proto/messages/offset_commit.h"
#include "proto/messages/offset_delete.h"
#include "proto/messages/offset_fetch.h"
#include "proto/messages/offset_for_leader_epoch.h"
#include "proto/messages/produce.h"
#include "proto/messages/sync_group.h"
#include "proto/messages/txn_offset_commit.h"
#include "proto/messages/update_features.h"
#include "proto/messages/write_txn_markers.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker {
namespace {

std::set<std::pair<Operation, ResourceType>> asked_for;

}  // namespace

bool authorize(const Request&, Operation operation, ResourceType type, std::string_view) {
  asked_for.emplace(operation, type);
  return true;
}
bool authorize_broker(const Request&) {
  asked_for.emplace(Operation::kClusterAction, ResourceType::kCluster);
  return true;
}

namespace {

constexpr int8_t kTopicConfig = 2;
// Without one a change may be late before anybody is asked.
constexpr int32_t kTimeoutMs = 60'000;

class AuthorizeTest : public ::testing::Test {
 protected:
  void SetUp() override {
    broker_.start();
    broker_.create_topic("t");
    id_ = broker_.partition("t").topic_id();
  }

  // Sends the request, by default in the latest version that is served.
  template <class Response, class Request>
  void ask(const Request& request, int16_t version = -1) {
    const ApiHandler* row = find_handler(static_cast<int16_t>(Request::kApiKey));
    ASSERT_NE(row, nullptr);
    asked_for.clear();
    broker_.call<Response>(request, version < 0 ? row->max_version : version);
    std::string_view name = proto::find_api(static_cast<int16_t>(row->key))->name;
    if (row->operation == Operation::kNone) {
      EXPECT_TRUE(asked_for.empty()) << name;
    } else {
      EXPECT_TRUE(asked_for.contains({row->operation, row->resource})) << name;
    }
    asked_.insert(row->key);
  }

  void ask_about_records();
  void ask_about_groups();
  void ask_about_transactions();
  void ask_about_the_cluster();
  void change_topics();

  test::ServedBroker broker_;
  Uuid id_;
  std::set<proto::ApiKey> asked_;
  int32_t zero_[1] = {0};
  std::string_view group_[1] = {"g"};
};

void AuthorizeTest::ask_about_records() {
  proto::ProduceRequest::PartitionProduceData data{};
  proto::ProduceRequest::TopicProduceData written{.topic_id = id_, .partition_data = {&data, 1}};
  ask<proto::ProduceResponse>(proto::ProduceRequest{.acks = -1, .topic_data = {&written, 1}});

  proto::FetchRequest::FetchPartition place{};
  proto::FetchRequest::FetchTopic read{.topic_id = id_, .partitions = {&place, 1}};
  proto::FetchRequest fetch;
  fetch.topics = {&read, 1};
  ask<proto::FetchResponse>(fetch);

  proto::ListOffsetsRequest::ListOffsetsPartition time{.timestamp = -1};
  proto::ListOffsetsRequest::ListOffsetsTopic looked_up{.name = "t", .partitions = {&time, 1}};
  ask<proto::ListOffsetsResponse>(
      proto::ListOffsetsRequest{.replica_id = proto::BrokerId(-1), .topics = {&looked_up, 1}});

  proto::OffsetForLeaderEpochRequest::OffsetForLeaderPartition epoch{};
  proto::OffsetForLeaderEpochRequest::OffsetForLeaderTopic ended{.topic = "t", .partitions = {&epoch, 1}};
  ask<proto::OffsetForLeaderEpochResponse>(proto::OffsetForLeaderEpochRequest{.topics = {&ended, 1}});

  proto::DeleteRecordsRequest::DeleteRecordsPartition start{};
  proto::DeleteRecordsRequest::DeleteRecordsTopic cut{.name = "t", .partitions = {&start, 1}};
  ask<proto::DeleteRecordsResponse>(proto::DeleteRecordsRequest{.topics = {&cut, 1}, .timeout_ms = kTimeoutMs});

  proto::DescribeProducersRequest::TopicRequest written_by{.name = "t", .partition_indexes = zero_};
  ask<proto::DescribeProducersResponse>(proto::DescribeProducersRequest{.topics = {&written_by, 1}});

  ask<proto::InitProducerIdResponse>(proto::InitProducerIdRequest{.transactional_id = std::nullopt});

  proto::WriteTxnMarkersRequest::WritableTxnMarkerTopic marked{.name = "t", .partition_indexes = zero_};
  proto::WriteTxnMarkersRequest::WritableTxnMarker marker{.producer_id = proto::ProducerId(1), .topics = {&marked, 1}};
  ask<proto::WriteTxnMarkersResponse>(proto::WriteTxnMarkersRequest{.markers = {&marker, 1}});
}

void AuthorizeTest::ask_about_groups() {
  ask<proto::FindCoordinatorResponse>(proto::FindCoordinatorRequest{.coordinator_keys = group_});
  ask<proto::JoinGroupResponse>(proto::JoinGroupRequest{.group_id = "g"});
  ask<proto::SyncGroupResponse>(
      proto::SyncGroupRequest{.group_id = "g", .protocol_type = "consumer", .protocol_name = "range"});
  ask<proto::HeartbeatResponse>(proto::HeartbeatRequest{.group_id = "g"});
  ask<proto::LeaveGroupResponse>(proto::LeaveGroupRequest{.group_id = "g"});
  ask<proto::OffsetCommitResponse>(proto::OffsetCommitRequest{.group_id = "g"});
  proto::OffsetFetchRequest::OffsetFetchRequestGroup offsets{.group_id = "g"};
  ask<proto::OffsetFetchResponse>(proto::OffsetFetchRequest{.groups = {&offsets, 1}});
  ask<proto::OffsetDeleteResponse>(proto::OffsetDeleteRequest{.group_id = "g"});
  ask<proto::DescribeGroupsResponse>(proto::DescribeGroupsRequest{.groups = group_});
  ask<proto::ListGroupsResponse>(proto::ListGroupsRequest{});
  ask<proto::DeleteGroupsResponse>(proto::DeleteGroupsRequest{.groups_names = group_});
  ask<proto::ConsumerGroupHeartbeatResponse>(proto::ConsumerGroupHeartbeatRequest{.group_id = "g"});
  ask<proto::ConsumerGroupDescribeResponse>(proto::ConsumerGroupDescribeRequest{.group_ids = group_});
}

void AuthorizeTest::ask_about_transactions() {
  // ListTransactions checks each id that it lists, so one has to exist.
  broker_.call<proto::FindCoordinatorResponse>(proto::FindCoordinatorRequest{.key = "x", .key_type = 1}, 3);
  proto::InitProducerIdRequest init{.transactional_id = "x", .transaction_timeout_ms = kTimeoutMs};
  for (int attempt = 0; broker_.call<proto::InitProducerIdResponse>(init, 5).error_code != 0; ++attempt)
    ASSERT_LT(attempt, 10'000);
  ask<proto::ListTransactionsResponse>(proto::ListTransactionsRequest{});
  ask<proto::DescribeTransactionsResponse>(proto::DescribeTransactionsRequest{.transactional_ids = group_});
  ask<proto::AddOffsetsToTxnResponse>(proto::AddOffsetsToTxnRequest{.transactional_id = "y", .group_id = "g"});
  ask<proto::TxnOffsetCommitResponse>(proto::TxnOffsetCommitRequest{.transactional_id = "y", .group_id = "g"});
  ask<proto::EndTxnResponse>(proto::EndTxnRequest{.transactional_id = "y"});
  // Later versions are for brokers, and need ClusterAction instead.
  ask<proto::AddPartitionsToTxnResponse>(proto::AddPartitionsToTxnRequest{.v3_and_below_transactional_id = "y"}, 3);
}

void AuthorizeTest::ask_about_the_cluster() {
  ask<proto::ApiVersionsResponse>(
      proto::ApiVersionsRequest{.client_software_name = "test", .client_software_version = "1"});
  proto::MetadataRequest::MetadataRequestTopic named{.name = "t"};
  ask<proto::MetadataResponse>(proto::MetadataRequest{.topics = std::span(&named, 1)});
  proto::DescribeTopicPartitionsRequest::TopicRequest described{.name = "t"};
  ask<proto::DescribeTopicPartitionsResponse>(proto::DescribeTopicPartitionsRequest{.topics = {&described, 1}});
  ask<proto::DescribeClusterResponse>(proto::DescribeClusterRequest{.include_cluster_authorized_operations = true});
  ask<proto::DescribeQuorumResponse>(proto::DescribeQuorumRequest{});
  ask<proto::DescribeLogDirsResponse>(proto::DescribeLogDirsRequest{});
  ask<proto::ListConfigResourcesResponse>(proto::ListConfigResourcesRequest{});
  ask<proto::ListPartitionReassignmentsResponse>(proto::ListPartitionReassignmentsRequest{});
  ask<proto::AlterPartitionReassignmentsResponse>(proto::AlterPartitionReassignmentsRequest{});
  ask<proto::DescribeClientQuotasResponse>(proto::DescribeClientQuotasRequest{});
  ask<proto::DescribeUserScramCredentialsResponse>(proto::DescribeUserScramCredentialsRequest{});
  ask<proto::ElectLeadersResponse>(proto::ElectLeadersRequest{});
  ask<proto::UpdateFeaturesResponse>(proto::UpdateFeaturesRequest{});
}

void AuthorizeTest::change_topics() {
  proto::DescribeConfigsRequest::DescribeConfigsResource seen{.resource_type = kTopicConfig, .resource_name = "t"};
  ask<proto::DescribeConfigsResponse>(proto::DescribeConfigsRequest{.resources = {&seen, 1}});
  proto::AlterConfigsRequest::AlterConfigsResource replaced{.resource_type = kTopicConfig, .resource_name = "t"};
  ask<proto::AlterConfigsResponse>(proto::AlterConfigsRequest{.resources = {&replaced, 1}});
  proto::IncrementalAlterConfigsRequest::AlterConfigsResource altered{.resource_type = kTopicConfig,
                                                                      .resource_name = "t"};
  ask<proto::IncrementalAlterConfigsResponse>(proto::IncrementalAlterConfigsRequest{.resources = {&altered, 1}});
  proto::CreateTopicsRequest::CreatableTopic made{.name = "u", .num_partitions = 1, .replication_factor = 1};
  ask<proto::CreateTopicsResponse>(proto::CreateTopicsRequest{.topics = {&made, 1}});
  proto::CreatePartitionsRequest::CreatePartitionsTopic wider{.name = "u", .count = 2};
  ask<proto::CreatePartitionsResponse>(proto::CreatePartitionsRequest{.topics = {&wider, 1}, .timeout_ms = kTimeoutMs});
  proto::DeleteTopicsRequest::DeleteTopicState gone{.name = "u"};
  ask<proto::DeleteTopicsResponse>(proto::DeleteTopicsRequest{.topics = {&gone, 1}, .timeout_ms = kTimeoutMs});
}

TEST_F(AuthorizeTest, HandlersAskForWhatTheirRowsSay) {
  ask_about_records();
  ask_about_groups();
  ask_about_transactions();
  ask_about_the_cluster();
  change_topics();
  for (const ApiHandler& row : api_handlers())
    EXPECT_TRUE(asked_.contains(row.key)) << "no request of API " << static_cast<int>(row.key) << " here";
}

}  // namespace
}  // namespace pelton::broker
