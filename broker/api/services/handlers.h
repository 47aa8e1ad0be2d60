// Every handler; one declaration a line, sorted. dispatch.cc names them in its table.
//
// Each handler has its own namespace. The folder is compiled as one unit, and handlers reuse names such as `respond`.
#pragma once

namespace pelton::broker {

struct BrokerShard;
class Request;

using Handler = void(BrokerShard& here, Request& request);

namespace add_offsets_to_txn_api { Handler handle; }
namespace add_partitions_to_txn_api { Handler handle; }
namespace alter_configs_api { Handler handle; }
namespace alter_replica_log_dirs_api { Handler handle; }
namespace alter_share_group_offsets_api { Handler handle; }
namespace api_versions_api { Handler handle; }
namespace consumer_group_describe_api { Handler handle; }
namespace consumer_group_heartbeat_api { Handler handle; }
namespace create_delegation_token_api { Handler handle; }
namespace delete_groups_api { Handler handle; }
namespace delete_records_api { Handler handle; }
namespace delete_share_group_offsets_api { Handler handle; }
namespace delete_share_group_state_api { Handler handle; }
namespace describe_acls_api { Handler handle; }
namespace describe_client_quotas_api { Handler handle; }
namespace describe_cluster_api { Handler handle; }
namespace describe_configs_api { Handler handle; }
namespace describe_delegation_token_api { Handler handle; }
namespace describe_groups_api { Handler handle; }
namespace describe_log_dirs_api { Handler handle; }
namespace describe_producers_api { Handler handle; }
namespace describe_share_group_offsets_api { Handler handle; }
namespace describe_topic_partitions_api { Handler handle; }
namespace describe_transactions_api { Handler handle; }
namespace describe_user_scram_credentials_api { Handler handle; }
namespace end_txn_api { Handler handle; }
namespace expire_delegation_token_api { Handler handle; }
namespace fetch_api { Handler handle; }
namespace find_coordinator_api { Handler handle; }
namespace heartbeat_api { Handler handle; }
namespace incremental_alter_configs_api { Handler handle; }
namespace init_producer_id_api { Handler handle; }
namespace initialize_share_group_state_api { Handler handle; }
namespace join_group_api { Handler handle; }
namespace leave_group_api { Handler handle; }
namespace list_config_resources_api { Handler handle; }
namespace list_groups_api { Handler handle; }
namespace list_offsets_api { Handler handle; }
namespace list_transactions_api { Handler handle; }
namespace metadata_api { Handler handle; }
namespace offset_commit_api { Handler handle; }
namespace offset_delete_api { Handler handle; }
namespace offset_fetch_api { Handler handle; }
namespace offset_for_leader_epoch_api { Handler handle; }
namespace produce_api { Handler handle; }
namespace read_share_group_state_api { Handler handle; }
namespace read_share_group_state_summary_api { Handler handle; }
namespace renew_delegation_token_api { Handler handle; }
namespace sasl_authenticate_api { Handler handle; }
namespace sasl_handshake_api { Handler handle; }
namespace share_acknowledge_api { Handler handle; }
namespace share_fetch_api { Handler handle; }
namespace share_group_describe_api { Handler handle; }
namespace share_group_heartbeat_api { Handler handle; }
namespace streams_group_describe_api { Handler handle; }
namespace streams_group_heartbeat_api { Handler handle; }
namespace streams_group_topology_description_update_api { Handler handle; }
namespace sync_group_api { Handler handle; }
namespace txn_offset_commit_api { Handler handle; }
namespace write_share_group_state_api { Handler handle; }
namespace write_txn_markers_api { Handler handle; }

}  // namespace pelton::broker
