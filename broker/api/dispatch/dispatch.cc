#include "broker/api/dispatch/dispatch.h"

#include <algorithm>
#include <array>

#include "broker/api/dispatch/forwarded.h"
#include "broker/api/services/handlers.h"
#include "broker/core/config/broker_config.h"

namespace pelton::broker {
namespace {

using proto::ApiKey;

constexpr auto kHandlers = std::to_array<ApiHandler>({
    // The columns are the key, the first and last version, the first advertised version, and the handler.
    {ApiKey::kProduce, 3, 13, 0, &produce_api::handle},
    {ApiKey::kFetch, 4, 18, 4, &fetch_api::handle},
    {ApiKey::kListOffsets, 1, 11, 1, &list_offsets_api::handle},
    {ApiKey::kMetadata, 0, 13, 0, &metadata_api::handle},
    {ApiKey::kOffsetCommit, 2, 10, 2, &offset_commit_api::handle},
    {ApiKey::kOffsetFetch, 1, 10, 1, &offset_fetch_api::handle},
    {ApiKey::kFindCoordinator, 0, 6, 0, &find_coordinator_api::handle},
    {ApiKey::kJoinGroup, 0, 9, 0, &join_group_api::handle},
    {ApiKey::kHeartbeat, 0, 4, 0, &heartbeat_api::handle},
    {ApiKey::kLeaveGroup, 0, 5, 0, &leave_group_api::handle},
    {ApiKey::kSyncGroup, 0, 5, 0, &sync_group_api::handle},
    {ApiKey::kDescribeGroups, 0, 6, 0, &describe_groups_api::handle},
    {ApiKey::kListGroups, 0, 5, 0, &list_groups_api::handle},
    {ApiKey::kSaslHandshake, 0, 1, 0, &sasl_handshake_api::handle, true},
    {ApiKey::kApiVersions, 0, 5, 0, &api_versions_api::handle, true},
    {ApiKey::kCreateTopics, 2, 7, 2, &create_topics_api::handle, true},
    {ApiKey::kDeleteTopics, 1, 6, 1, &delete_topics_api::handle, true},
    {ApiKey::kDeleteRecords, 0, 2, 0, &delete_records_api::handle},
    {ApiKey::kInitProducerId, 0, 5, 0, &init_producer_id_api::handle, false, true},
    {ApiKey::kOffsetForLeaderEpoch, 2, 4, 2, &offset_for_leader_epoch_api::handle},
    {ApiKey::kAddPartitionsToTxn, 0, 5, 0, &add_partitions_to_txn_api::handle},
    {ApiKey::kAddOffsetsToTxn, 0, 4, 0, &add_offsets_to_txn_api::handle},
    {ApiKey::kEndTxn, 0, 5, 0, &end_txn_api::handle},
    {ApiKey::kWriteTxnMarkers, 1, 2, 1, &write_txn_markers_api::handle},
    {ApiKey::kTxnOffsetCommit, 0, 6, 0, &txn_offset_commit_api::handle},
    {ApiKey::kDescribeAcls, 1, 3, 1, &describe_acls_api::handle, true},
    {ApiKey::kCreateAcls, 1, 3, 1, &create_acls_api::handle, true},
    {ApiKey::kDeleteAcls, 1, 3, 1, &delete_acls_api::handle, true},
    {ApiKey::kDescribeConfigs, 1, 4, 1, &describe_configs_api::handle, true},
    {ApiKey::kAlterConfigs, 0, 2, 0, &alter_configs_api::handle, true},
    {ApiKey::kAlterReplicaLogDirs, 1, 2, 1, &alter_replica_log_dirs_api::handle},
    {ApiKey::kDescribeLogDirs, 1, 5, 1, &describe_log_dirs_api::handle},
    {ApiKey::kSaslAuthenticate, 0, 2, 0, &sasl_authenticate_api::handle, true},
    {ApiKey::kCreatePartitions, 0, 3, 0, &create_partitions_api::handle, true},
    {ApiKey::kCreateDelegationToken, 1, 3, 1, &create_delegation_token_api::handle, true},
    {ApiKey::kRenewDelegationToken, 1, 2, 1, &renew_delegation_token_api::handle, true},
    {ApiKey::kExpireDelegationToken, 1, 2, 1, &expire_delegation_token_api::handle, true},
    {ApiKey::kDescribeDelegationToken, 1, 3, 1, &describe_delegation_token_api::handle, true},
    {ApiKey::kDeleteGroups, 0, 3, 0, &delete_groups_api::handle},
    {ApiKey::kElectLeaders, 0, 2, 0, &elect_leaders_api::handle, true},
    {ApiKey::kIncrementalAlterConfigs, 0, 1, 0, &incremental_alter_configs_api::handle, true},
    {ApiKey::kAlterPartitionReassignments, 0, 1, 0, &alter_partition_reassignments_api::handle, true},
    {ApiKey::kListPartitionReassignments, 0, 0, 0, &list_partition_reassignments_api::handle, true},
    {ApiKey::kOffsetDelete, 0, 0, 0, &offset_delete_api::handle},
    {ApiKey::kDescribeClientQuotas, 0, 1, 0, &describe_client_quotas_api::handle},
    {ApiKey::kAlterClientQuotas, 0, 1, 0, &alter_client_quotas_api::handle, true},
    {ApiKey::kDescribeUserScramCredentials, 0, 0, 0, &describe_user_scram_credentials_api::handle, true},
    {ApiKey::kAlterUserScramCredentials, 0, 0, 0, &alter_user_scram_credentials_api::handle, true},
    {ApiKey::kDescribeQuorum, 0, 2, 0, &describe_quorum_api::handle, true},
    {ApiKey::kUpdateFeatures, 0, 2, 0, &update_features_api::handle, true},
    {ApiKey::kDescribeCluster, 0, 2, 0, &describe_cluster_api::handle, true},
    {ApiKey::kDescribeProducers, 0, 0, 0, &describe_producers_api::handle},
    {ApiKey::kDescribeTransactions, 0, 0, 0, &describe_transactions_api::handle},
    {ApiKey::kListTransactions, 0, 2, 0, &list_transactions_api::handle},
    {ApiKey::kConsumerGroupHeartbeat, 0, 1, 0, &consumer_group_heartbeat_api::handle},
    {ApiKey::kConsumerGroupDescribe, 0, 1, 0, &consumer_group_describe_api::handle},
    {ApiKey::kListConfigResources, 0, 1, 0, &list_config_resources_api::handle},
    {ApiKey::kDescribeTopicPartitions, 0, 0, 0, &describe_topic_partitions_api::handle},
});
static_assert(std::ranges::is_sorted(kHandlers, {}, &ApiHandler::key));

}  // namespace

const ApiHandler* find_handler(int16_t key, bool controller) {
  auto found = std::ranges::lower_bound(kHandlers, static_cast<ApiKey>(key), {}, &ApiHandler::key);
  bool known = found != kHandlers.end() && found->key == static_cast<ApiKey>(key);
  return known && (!controller || found->on_controller) ? &*found : nullptr;
}

FindHandler handlers_for(const BrokerConfig& config) {
  if (!config.cluster.enabled) return &find_handler;
  return [](int16_t key, bool controller) {
    const ApiHandler* forwarded = forwarded_api::find(static_cast<ApiKey>(key));
    return forwarded != nullptr ? forwarded : find_handler(key, controller);
  };
}

}  // namespace pelton::broker
