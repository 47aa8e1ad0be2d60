// Responds to the requests that unmodified clients send to raw_broker besides Produce and Fetch. Every consumer is the
// only member of its group, and committed offsets are discarded.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <string_view>

#include "bench/load/programs/raw_connection.h"
#include "bench/load/programs/raw_frames.h"
#include "bench/load/programs/raw_topics.h"
#include "proto/messages/api_versions.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/delete_topics.h"
#include "proto/messages/fetch.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/heartbeat.h"
#include "proto/messages/init_producer_id.h"
#include "proto/messages/join_group.h"
#include "proto/messages/leave_group.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/metadata.h"
#include "proto/messages/offset_commit.h"
#include "proto/messages/offset_fetch.h"
#include "proto/messages/produce.h"
#include "proto/messages/sync_group.h"

namespace pelton::bench {

// An object serves one request.
class RawControl {
 public:
  RawControl(RawTopics& topics, proto::Arena& arena, const proto::RequestHead& head, uint16_t port)
      : topics_(topics), arena_(arena), head_(head), port_(port) {}

  void respond(RawConnection& to) {
    using enum proto::ApiKey;
    switch (static_cast<proto::ApiKey>(head_.api_key)) {
      case kApiVersions:
        return to.respond(versions(), head_);
      case kMetadata:
        return to.respond(metadata(), head_);
      case kCreateTopics:
        return to.respond(create_topic(), head_);
      case kDeleteTopics:
        return to.respond(delete_topic(), head_);
      case kListOffsets:
        return to.respond(list_offsets(), head_);
      case kInitProducerId:
        return to.respond(proto::InitProducerIdResponse{.producer_id = proto::ProducerId{1}}, head_);
      case kFindCoordinator:
        return to.respond(proto::FindCoordinatorResponse{.node_id = kNode, .host = kHost, .port = port_}, head_);
      case kJoinGroup:
        return to.respond(join_group(), head_);
      case kSyncGroup:
        return to.respond(sync_group(), head_);
      case kHeartbeat:
        return to.respond(proto::HeartbeatResponse{}, head_);
      case kLeaveGroup:
        return to.respond(proto::LeaveGroupResponse{}, head_);
      case kOffsetCommit:
        return to.respond(proto::OffsetCommitResponse{}, head_);
      case kOffsetFetch:
        return to.respond(proto::OffsetFetchResponse{}, head_);
      default:
        require(false, "a request has an unsupported API key");
    }
  }

 private:
  static constexpr proto::BrokerId kNode{1};
  static constexpr std::string_view kHost = "127.0.0.1";
  static constexpr std::string_view kMember = "member";

  template <class T>
  T& add_one(std::span<T>& list) {
    list = arena_.array<T>(1);
    return list[0];
  }

  // Every range starts at 0, because librdkafka does not compress otherwise.
  template <class Request>
  static proto::ApiVersionsResponse::ApiVersion up_to(int16_t version = Request::kMaxVersion) {
    return {static_cast<int16_t>(Request::kApiKey), 0, version};
  }

  static proto::ApiVersionsResponse versions() {
    using namespace proto;
    static std::array apis = {
        up_to<ProduceRequest>(),     up_to<FetchRequest>(),          up_to<ApiVersionsRequest>(),
        up_to<MetadataRequest>(),    up_to<CreateTopicsRequest>(),   up_to<DeleteTopicsRequest>(),
        up_to<ListOffsetsRequest>(), up_to<InitProducerIdRequest>(), up_to<FindCoordinatorRequest>(3),
        up_to<JoinGroupRequest>(5),  up_to<SyncGroupRequest>(3),     up_to<HeartbeatRequest>(),
        up_to<LeaveGroupRequest>(2), up_to<OffsetCommitRequest>(8),  up_to<OffsetFetchRequest>(7)};
    return {.api_keys = apis};
  }

  proto::MetadataResponse metadata() {
    using Response = proto::MetadataResponse;
    const auto wanted = decoded<proto::MetadataRequest>(head_, arena_).topics;
    Response response{.cluster_id = "raw", .controller_id = kNode};
    add_one(response.brokers) = {.node_id = kNode, .host = kHost, .port = port_};
    std::span<proto::BrokerId> replicas;
    add_one(replicas) = kNode;
    response.topics = arena_.array<Response::MetadataResponseTopic>(wanted ? wanted->size() : topics_.all().size());
    for (size_t i = 0; i < response.topics.size(); ++i) {
      const RawTopic& topic =
          wanted ? *topics_.find((*wanted)[i].name.value_or(""), (*wanted)[i].topic_id) : *topics_.all()[i];
      const auto partitions = arena_.array<Response::MetadataResponsePartition>(topic.logs.size());
      for (int32_t index = 0; auto& partition : partitions)
        partition = {.partition_index = index++, .leader_id = kNode, .replica_nodes = replicas, .isr_nodes = replicas};
      response.topics[i] = {.name = topic.name, .topic_id = topic.id, .partitions = partitions};
    }
    return response;
  }

  proto::CreateTopicsResponse create_topic() {
    const auto topic = only(decoded<proto::CreateTopicsRequest>(head_, arena_).topics);
    const bool synced = std::ranges::none_of(
        topic.configs, [](const auto& config) { return config.name == "flush.messages" && config.value != "1"; });
    proto::CreateTopicsResponse response;
    add_one(response.topics) = {.name = topic.name,
                                .topic_id = topics_.create(topic.name, topic.num_partitions, synced)};
    return response;
  }

  proto::DeleteTopicsResponse delete_topic() {
    const auto name = only(decoded<proto::DeleteTopicsRequest>(head_, arena_).topics).name;
    topics_.remove(name.value_or(""));
    proto::DeleteTopicsResponse response;
    add_one(response.responses).name = name;
    return response;
  }

  proto::ListOffsetsResponse list_offsets() {
    constexpr int64_t kLatest = -1;
    const auto wanted = only(decoded<proto::ListOffsetsRequest>(head_, arena_).topics);
    const auto found = arena_.array<proto::ListOffsetsResponse::ListOffsetsPartitionResponse>(wanted.partitions.size());
    for (size_t i = 0; const auto& partition : wanted.partitions) {
      const int64_t end = topics_.find(wanted.name)->log(partition.partition_index).end_offset();
      found[i++] = {.partition_index = partition.partition_index, .offset = partition.timestamp == kLatest ? end : 0};
    }
    proto::ListOffsetsResponse response;
    add_one(response.topics) = {.name = wanted.name, .partitions = found};
    return response;
  }

  proto::JoinGroupResponse join_group() {
    const auto protocols = decoded<proto::JoinGroupRequest>(head_, arena_).protocols;
    require(!protocols.empty(), "a JoinGroup request has no protocol");
    proto::JoinGroupResponse response{
        .generation_id = 1, .protocol_name = protocols[0].name, .leader = kMember, .member_id = kMember};
    add_one(response.members) = {.member_id = kMember, .metadata = protocols[0].metadata};
    return response;
  }

  proto::SyncGroupResponse sync_group() {
    return {.assignment = only(decoded<proto::SyncGroupRequest>(head_, arena_).assignments).assignment};
  }

  RawTopics& topics_;
  proto::Arena& arena_;
  const proto::RequestHead& head_;
  uint16_t port_;
};

}  // namespace pelton::bench
