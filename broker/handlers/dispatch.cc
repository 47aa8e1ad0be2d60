#include "broker/handlers/dispatch.h"

#include <algorithm>
#include <array>

#include "broker/handlers/handlers.h"

namespace pelton::broker {
namespace {

using proto::ApiKey;
using enum Operation;

// Operation and resource are what the handler asks for by itself, for what the request is mainly about; handlers that
// name several kinds of resource authorize each. authorize_test holds the two together.
constexpr auto kHandlers = std::to_array<ApiHandler>({
    // key                             versions  advertised from, operation, resource
    {ApiKey::kProduce, 3, 13, 0, kWrite, ResourceType::kTopic, &produce_api::handle},
    {ApiKey::kFetch, 4, 18, 4, kRead, ResourceType::kTopic, &fetch_api::handle},
    {ApiKey::kListOffsets, 1, 11, 1, kDescribe, ResourceType::kTopic, &list_offsets_api::handle},
    {ApiKey::kMetadata, 0, 13, 0, kDescribe, ResourceType::kTopic, &metadata_api::handle},
    {ApiKey::kOffsetCommit, 2, 10, 2, kRead, ResourceType::kGroup, &offset_commit_api::handle},
    {ApiKey::kOffsetFetch, 1, 10, 1, kDescribe, ResourceType::kGroup, &offset_fetch_api::handle},
    {ApiKey::kFindCoordinator, 0, 6, 0, kDescribe, ResourceType::kGroup, &find_coordinator_api::handle},
    {ApiKey::kJoinGroup, 0, 9, 0, kRead, ResourceType::kGroup, &join_group_api::handle},
    {ApiKey::kHeartbeat, 0, 4, 0, kRead, ResourceType::kGroup, &heartbeat_api::handle},
    {ApiKey::kLeaveGroup, 0, 5, 0, kRead, ResourceType::kGroup, &leave_group_api::handle},
    {ApiKey::kSyncGroup, 0, 5, 0, kRead, ResourceType::kGroup, &sync_group_api::handle},
    {ApiKey::kDescribeGroups, 0, 6, 0, kDescribe, ResourceType::kGroup, &describe_groups_api::handle},
    {ApiKey::kListGroups, 0, 5, 0, kDescribe, ResourceType::kCluster, &list_groups_api::handle},
    {ApiKey::kSaslHandshake, 0, 1, 0, kNone, ResourceType::kNone, &sasl_handshake_api::handle, true},
    {ApiKey::kApiVersions, 0, 5, 0, kNone, ResourceType::kNone, &api_versions_api::handle, true},
    {ApiKey::kCreateTopics, 2, 7, 2, kCreate, ResourceType::kCluster, &create_topics_api::handle, true},
    {ApiKey::kDeleteTopics, 1, 6, 1, kDelete, ResourceType::kTopic, &delete_topics_api::handle, true},
    {ApiKey::kDeleteRecords, 0, 2, 0, kDelete, ResourceType::kTopic, &delete_records_api::handle},
    {ApiKey::kInitProducerId, 0, 5, 0, kIdempotentWrite, ResourceType::kCluster,
     &init_producer_id_api::handle, false, true},
    {ApiKey::kOffsetForLeaderEpoch, 2, 4, 2, kDescribe, ResourceType::kTopic,
     &offset_for_leader_epoch_api::handle},
    {ApiKey::kAddPartitionsToTxn, 0, 5, 0, kWrite, ResourceType::kTransactionalId, &add_partitions_to_txn_api::handle},
    {ApiKey::kAddOffsetsToTxn, 0, 4, 0, kWrite, ResourceType::kTransactionalId, &add_offsets_to_txn_api::handle},
    {ApiKey::kEndTxn, 0, 5, 0, kWrite, ResourceType::kTransactionalId, &end_txn_api::handle},
    {ApiKey::kWriteTxnMarkers, 1, 2, 1, kClusterAction, ResourceType::kCluster,
     &write_txn_markers_api::handle},
    {ApiKey::kTxnOffsetCommit, 0, 6, 0, kWrite, ResourceType::kTransactionalId, &txn_offset_commit_api::handle},
    {ApiKey::kDescribeAcls, 1, 3, 1, kDescribe, ResourceType::kCluster, &describe_acls_api::handle, true},
    {ApiKey::kCreateAcls, 1, 3, 1, kAlter, ResourceType::kCluster, &create_acls_api::handle, true},
    {ApiKey::kDeleteAcls, 1, 3, 1, kAlter, ResourceType::kCluster, &delete_acls_api::handle, true},
    {ApiKey::kDescribeConfigs, 1, 4, 1, kDescribeConfigs, ResourceType::kTopic,
     &describe_configs_api::handle, true},
    {ApiKey::kAlterConfigs, 0, 2, 0, kAlterConfigs, ResourceType::kTopic, &alter_configs_api::handle, true},
    {ApiKey::kDescribeLogDirs, 1, 5, 1, kDescribe, ResourceType::kCluster, &describe_log_dirs_api::handle},
    {ApiKey::kSaslAuthenticate, 0, 2, 0, kNone, ResourceType::kNone, &sasl_authenticate_api::handle, true},
    {ApiKey::kCreatePartitions, 0, 3, 0, kAlter, ResourceType::kTopic, &create_partitions_api::handle, true},
    {ApiKey::kCreateDelegationToken, 1, 3, 1, kNone, ResourceType::kNone, &create_delegation_token_api::handle, true},
    {ApiKey::kRenewDelegationToken, 1, 2, 1, kNone, ResourceType::kNone, &renew_delegation_token_api::handle, true},
    {ApiKey::kExpireDelegationToken, 1, 2, 1, kNone, ResourceType::kNone, &expire_delegation_token_api::handle, true},
    {ApiKey::kDescribeDelegationToken, 1, 3, 1, kNone, ResourceType::kNone,
     &describe_delegation_token_api::handle, true},
    {ApiKey::kDeleteGroups, 0, 3, 0, kDelete, ResourceType::kGroup, &delete_groups_api::handle},
    {ApiKey::kElectLeaders, 0, 2, 0, kAlter, ResourceType::kCluster, &elect_leaders_api::handle, true},
    {ApiKey::kIncrementalAlterConfigs, 0, 1, 0, kAlterConfigs, ResourceType::kTopic,
     &incremental_alter_configs_api::handle, true},
    {ApiKey::kAlterPartitionReassignments, 0, 1, 0, kAlter, ResourceType::kCluster,
     &alter_partition_reassignments_api::handle, true},
    {ApiKey::kListPartitionReassignments, 0, 0, 0, kDescribe, ResourceType::kCluster,
     &list_partition_reassignments_api::handle, true},
    {ApiKey::kOffsetDelete, 0, 0, 0, kDelete, ResourceType::kGroup, &offset_delete_api::handle},
    {ApiKey::kDescribeClientQuotas, 0, 1, 0, kDescribeConfigs, ResourceType::kCluster,
     &describe_client_quotas_api::handle},
    {ApiKey::kAlterClientQuotas, 0, 1, 0, kAlterConfigs, ResourceType::kCluster,
     &alter_client_quotas_api::handle, true},
    {ApiKey::kDescribeUserScramCredentials, 0, 0, 0, kDescribe, ResourceType::kCluster,
     &describe_user_scram_credentials_api::handle, true},
    {ApiKey::kAlterUserScramCredentials, 0, 0, 0, kAlter, ResourceType::kCluster,
     &alter_user_scram_credentials_api::handle, true},
    {ApiKey::kDescribeQuorum, 0, 2, 0, kDescribe, ResourceType::kCluster, &describe_quorum_api::handle, true},
    {ApiKey::kUpdateFeatures, 0, 2, 0, kAlter, ResourceType::kCluster, &update_features_api::handle, true},
    {ApiKey::kDescribeCluster, 0, 2, 0, kDescribe, ResourceType::kCluster, &describe_cluster_api::handle, true},
    {ApiKey::kDescribeProducers, 0, 0, 0, kRead, ResourceType::kTopic, &describe_producers_api::handle},
    {ApiKey::kDescribeTransactions, 0, 0, 0, kDescribe, ResourceType::kTransactionalId,
     &describe_transactions_api::handle},
    {ApiKey::kListTransactions, 0, 2, 0, kDescribe, ResourceType::kTransactionalId, &list_transactions_api::handle},
    {ApiKey::kConsumerGroupHeartbeat, 0, 1, 0, kRead, ResourceType::kGroup, &consumer_group_heartbeat_api::handle},
    {ApiKey::kConsumerGroupDescribe, 0, 1, 0, kDescribe, ResourceType::kGroup, &consumer_group_describe_api::handle},
    {ApiKey::kListConfigResources, 0, 1, 0, kDescribeConfigs, ResourceType::kCluster,
     &list_config_resources_api::handle},
    {ApiKey::kDescribeTopicPartitions, 0, 0, 0, kDescribe, ResourceType::kTopic,
     &describe_topic_partitions_api::handle},
});
static_assert(std::ranges::is_sorted(kHandlers, {}, &ApiHandler::key));

}  // namespace

std::span<const ApiHandler> api_handlers() { return kHandlers; }

const ApiHandler* find_handler(int16_t key, bool controller) {
  auto found = std::ranges::lower_bound(kHandlers, static_cast<ApiKey>(key), {}, &ApiHandler::key);
  bool known = found != kHandlers.end() && found->key == static_cast<ApiKey>(key);
  return known && (!controller || found->on_controller) ? &*found : nullptr;
}

}  // namespace pelton::broker
