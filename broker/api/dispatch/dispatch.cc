#include "broker/api/dispatch/dispatch.h"

#include <algorithm>
#include <array>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/core/config/broker_config.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {
namespace {

using proto::ApiKey;

void submit_to_controller(BrokerShard& here, Request& request) { here.services->controller.submit(request); }

constexpr ApiHandler controller_api(ApiKey key, int16_t first, int16_t last, Handler* handle = &submit_to_controller) {
  ApiHandler row{key, first, last, first, handle};
  row.on_controller = row.uses_controller = true;
  return row;
}

constexpr ApiHandler quorum_api(ApiKey key, int16_t first, int16_t last) {
  ApiHandler row = controller_api(key, first, last);
  row.needs_quorum = true;
  return row;
}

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
    controller_api(ApiKey::kCreateTopics, 2, 7),
    controller_api(ApiKey::kDeleteTopics, 1, 6),
    {ApiKey::kDeleteRecords, 0, 2, 0, &delete_records_api::handle},
    {ApiKey::kInitProducerId, 0, 5, 0, &init_producer_id_api::handle, false, true},
    {ApiKey::kOffsetForLeaderEpoch, 2, 4, 2, &offset_for_leader_epoch_api::handle},
    {ApiKey::kAddPartitionsToTxn, 0, 5, 0, &add_partitions_to_txn_api::handle},
    {ApiKey::kAddOffsetsToTxn, 0, 4, 0, &add_offsets_to_txn_api::handle},
    {ApiKey::kEndTxn, 0, 5, 0, &end_txn_api::handle},
    {ApiKey::kWriteTxnMarkers, 1, 2, 1, &write_txn_markers_api::handle},
    {ApiKey::kTxnOffsetCommit, 0, 6, 0, &txn_offset_commit_api::handle},
    {ApiKey::kDescribeAcls, 1, 3, 1, &describe_acls_api::handle, true},
    controller_api(ApiKey::kCreateAcls, 1, 3),
    controller_api(ApiKey::kDeleteAcls, 1, 3),
    {ApiKey::kDescribeConfigs, 1, 4, 1, &describe_configs_api::handle, true},
    controller_api(ApiKey::kAlterConfigs, 0, 2, &alter_configs_api::handle),
    {ApiKey::kAlterReplicaLogDirs, 1, 2, 1, &alter_replica_log_dirs_api::handle},
    {ApiKey::kDescribeLogDirs, 1, 5, 1, &describe_log_dirs_api::handle},
    {ApiKey::kSaslAuthenticate, 0, 2, 0, &sasl_authenticate_api::handle, true},
    controller_api(ApiKey::kCreatePartitions, 0, 3),
    controller_api(ApiKey::kCreateDelegationToken, 1, 3, &create_delegation_token_api::handle),
    controller_api(ApiKey::kRenewDelegationToken, 1, 2, &renew_delegation_token_api::handle),
    controller_api(ApiKey::kExpireDelegationToken, 1, 2, &expire_delegation_token_api::handle),
    {ApiKey::kDescribeDelegationToken, 1, 3, 1, &describe_delegation_token_api::handle, true},
    {ApiKey::kDeleteGroups, 0, 3, 0, &delete_groups_api::handle},
    controller_api(ApiKey::kElectLeaders, 0, 2),
    controller_api(ApiKey::kIncrementalAlterConfigs, 0, 1, &incremental_alter_configs_api::handle),
    controller_api(ApiKey::kAlterPartitionReassignments, 0, 1),
    controller_api(ApiKey::kListPartitionReassignments, 0, 0),
    {ApiKey::kOffsetDelete, 0, 0, 0, &offset_delete_api::handle},
    {ApiKey::kDescribeClientQuotas, 0, 1, 0, &describe_client_quotas_api::handle},
    controller_api(ApiKey::kAlterClientQuotas, 0, 1),
    {ApiKey::kDescribeUserScramCredentials, 0, 0, 0, &describe_user_scram_credentials_api::handle, true},
    controller_api(ApiKey::kAlterUserScramCredentials, 0, 0),
    controller_api(ApiKey::kDescribeQuorum, 0, 2),
    controller_api(ApiKey::kUpdateFeatures, 0, 2),
    {ApiKey::kDescribeCluster, 0, 2, 0, &describe_cluster_api::handle, true},
    {ApiKey::kDescribeProducers, 0, 0, 0, &describe_producers_api::handle},
    quorum_api(ApiKey::kUnregisterBroker, 0, 0),
    {ApiKey::kDescribeTransactions, 0, 0, 0, &describe_transactions_api::handle},
    {ApiKey::kListTransactions, 0, 2, 0, &list_transactions_api::handle},
    {ApiKey::kConsumerGroupHeartbeat, 0, 1, 0, &consumer_group_heartbeat_api::handle},
    {ApiKey::kConsumerGroupDescribe, 0, 1, 0, &consumer_group_describe_api::handle},
    {ApiKey::kListConfigResources, 0, 1, 0, &list_config_resources_api::handle},
    {ApiKey::kDescribeTopicPartitions, 0, 0, 0, &describe_topic_partitions_api::handle},
    {ApiKey::kShareGroupHeartbeat, 1, 1, 1, &share_group_heartbeat_api::handle},
    {ApiKey::kShareGroupDescribe, 1, 1, 1, &share_group_describe_api::handle},
    {ApiKey::kShareFetch, 1, 2, 1, &share_fetch_api::handle},
    {ApiKey::kShareAcknowledge, 1, 2, 1, &share_acknowledge_api::handle},
    quorum_api(ApiKey::kAddRaftVoter, 0, 1),
    quorum_api(ApiKey::kRemoveRaftVoter, 0, 0),
    {ApiKey::kInitializeShareGroupState, 0, 0, 0, &initialize_share_group_state_api::handle},
    {ApiKey::kReadShareGroupState, 0, 0, 0, &read_share_group_state_api::handle},
    {ApiKey::kWriteShareGroupState, 0, 1, 0, &write_share_group_state_api::handle},
    {ApiKey::kDeleteShareGroupState, 0, 0, 0, &delete_share_group_state_api::handle},
    {ApiKey::kReadShareGroupStateSummary, 0, 1, 0, &read_share_group_state_summary_api::handle},
    {ApiKey::kStreamsGroupHeartbeat, 0, 1, 0, &streams_group_heartbeat_api::handle},
    {ApiKey::kStreamsGroupDescribe, 0, 1, 0, &streams_group_describe_api::handle},
    {ApiKey::kDescribeShareGroupOffsets, 0, 1, 0, &describe_share_group_offsets_api::handle},
    {ApiKey::kAlterShareGroupOffsets, 0, 0, 0, &alter_share_group_offsets_api::handle},
    {ApiKey::kDeleteShareGroupOffsets, 0, 0, 0, &delete_share_group_offsets_api::handle},
    {ApiKey::kStreamsGroupTopologyDescriptionUpdate, 0, 0, 0, &streams_group_topology_description_update_api::handle},
    quorum_api(ApiKey::kUnregisterController, 0, 0),
});
static_assert(std::ranges::is_sorted(kHandlers, {}, &ApiHandler::key));

}  // namespace

const ApiHandler* find_handler(const BrokerConfig& config, int16_t key, bool controller) {
  auto found = std::ranges::lower_bound(kHandlers, static_cast<ApiKey>(key), {}, &ApiHandler::key);
  bool known = found != kHandlers.end() && found->key == static_cast<ApiKey>(key);
  if (known && found->needs_quorum && config.cluster.owns_metadata_log()) return nullptr;
  return known && (!controller || found->on_controller) ? &*found : nullptr;
}

}  // namespace pelton::broker
