// BrokerConfig: the broker's configuration, checked and typed. Built once at start from the table of
// keys (config/keys.h) and the three sources: server.properties, KAFKA_* environment, --override; made anew
// when dynamic configuration changes (config/dynamic_config.h). Every shard has its own copy of the newest.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/config/cluster_config.h"
#include "broker/core/config/config_layers.h"
#include "broker/core/config/connection_limits_config.h"
#include "broker/core/config/coordinator_config.h"
#include "broker/core/config/cordons.h"
#include "broker/core/config/remote_config.h"
#include "reactor/core/io.h"
#include "storage/file/log_config.h"

namespace pelton::broker {

struct ListenerConfig {
  std::string name;               // "PLAINTEXT"
  SocketAddress bind;             // host empty = every address; a name until the process has looked it up
  bool tls = false;               // Its protocol is SSL or SASL_SSL.
  bool sasl = false;              // Its protocol is SASL_PLAINTEXT or SASL_SSL.
  // Empty host, port 0: the one that the client dialled.
  std::string advertised_host;
  uint16_t advertised_port = 0;
  // A direct listener (pelton.direct.listeners): its clients see shard k as broker first_broker_id + k, which
  // listens, and is advertised, k ports higher. -1: all shards together are one broker, node.id.
  int32_t first_broker_id = -1;

  bool direct() const { return first_broker_id >= 0; }
  friend bool operator==(const ListenerConfig&, const ListenerConfig&) = default;
};

struct BrokerConfig {
  int32_t node_id = 1;
  std::string cluster_id;                       // empty: from the directory, or a new one
  std::string rack;
  ClusterConfig cluster;
  RemoteConfig remote;
  std::vector<ListenerConfig> listeners;        // for clients
  std::vector<ListenerConfig> replaced_listeners;  // those of the files, while `listeners` are others
  std::optional<SocketAddress> advertised_bind;  // A second address of the default listener (derived_listeners.h).
  std::string direct_listeners;                 // pelton.direct.listeners; marked in `listeners`
  int32_t direct_first_broker_id = 1'000'000;   // pelton.direct.first.broker.id
  std::vector<ListenerConfig> controller_listeners;  // for admin tools that ask a controller
  std::vector<std::string> log_dirs;            // log.dirs, at least one
  Cordons cordons;                              // cordoned.log.dirs
  std::string metadata_log_dir;                 // metadata.log.dir; empty: the first of them
  bool format_unmounted = false;                // pelton.log.dirs.format.unmounted
  int shards = 0;                               // pelton.shards; 0 = number of cores
  bool pin_shards = true;
  std::optional<SocketAddress> metrics_listener;  // pelton.metrics.listener; none: off
  bool metrics_listener_given = false;            // a source sets it: its port must be had
  std::string log_level = "info";               // pelton.log.level
  std::string log_format = "text";              // pelton.log.format
  std::string status_page = "auto";             // pelton.status.page
  std::string status_hosts;                     // pelton.status.hosts
  int64_t memory_bytes = -1;                    // pelton.memory.bytes; -1 = the cgroup's limit or the machine's memory

  // security and quotas
  bool authorizer = false;                      // authorizer.class.name
  bool allow_everyone_if_no_acl = false;        // allow.everyone.if.no.acl.found
  std::string super_users;                      // super.users
  int32_t sasl_failure_delay_ms = 100;          // connection.failed.authentication.delay.ms
  int32_t sasl_max_frame_bytes = 524'288;       // sasl.server.max.receive.size
  int32_t sasl_timeout_ms = 10'000;             // pelton.sasl.timeout.ms
  int32_t mutation_quota_windows = 11;          // controller.quota.window.num
  int32_t mutation_quota_window_seconds = 1;    // controller.quota.window.size.seconds
  std::string token_secret_key;                 // delegation.token.secret.key; empty: tokens are disabled
  int64_t token_expiry_ms = 86'400'000;         // delegation.token.expiry.time.ms
  int64_t token_max_lifetime_ms = 604'800'000;  // delegation.token.max.lifetime.ms
  int64_t token_check_interval_ms = 3'600'000;  // delegation.token.expiry.check.interval.ms

  // topics
  int32_t num_partitions = 1;
  bool auto_create_topics = true;
  bool delete_topic_enable = true;
  storage::LogConfig log_defaults;              // log.* and message.* of the broker
  int32_t offsets_topic_num_partitions = 50;
  int32_t offsets_topic_segment_bytes = 104'857'600;
  int32_t offsets_topic_compression_codec = 0;

  // groups (milliseconds)
  int32_t group_min_session_timeout_ms = 6'000;
  int32_t group_max_session_timeout_ms = 1'800'000;
  int32_t group_initial_rebalance_delay_ms = 3'000;
  int32_t group_max_size = INT32_MAX;
  int32_t offset_metadata_max_bytes = 4'096;
  int32_t offsets_commit_timeout_ms = 5'000;
  int32_t offsets_load_buffer_size = 5'242'880;
  int64_t offsets_retention_minutes = 10'080;
  int64_t offsets_retention_check_interval_ms = 600'000;
  ConsumerGroupConfig consumer_groups;
  ShareGroupConfig share_groups;
  ShareStateConfig share_state;
  StreamsGroupConfig streams_groups;
  TransactionConfig transactions;
  std::string format_features;                  // pelton.format.features

  // A change that adds up to so many partitions on a shard is answered when all have their files; no key.
  uint64_t logs_made_at_once = 16;
  // A broker with at most this many logs opens the cleanly closed ones before it serves. There is no key for it.
  uint64_t logs_opened_at_startup = 128;

  // requests and connections
  uint64_t shelve_fetches_above = 1'024;        // requests under way on a shard; no key
  int32_t socket_request_max_bytes = 104'857'600;
  int32_t socket_send_buffer_bytes = -1;        // -1: the kernel's tuning
  int32_t socket_receive_buffer_bytes = -1;
  int32_t socket_listen_backlog = 1'024;
  int64_t queued_max_request_bytes = 0;         // per broker; 0 = a share of the machine's memory
  int32_t max_in_flight_per_connection = 64;    // pelton.max.in.flight.requests.per.connection
  int32_t max_unsent_bytes_per_connection = 1'048'576;  // pelton.max.unsent.bytes.per.connection
  int32_t connections_max_idle_ms = 600'000;
  int32_t connection_setup_timeout_ms = 0;       // pelton.connection.setup.timeout.ms; 0 = none
  int32_t request_receive_timeout_ms = 0;        // pelton.request.receive.timeout.ms; 0 = none
  int32_t disk_step_us = 8000;                   // pelton.disk.step.us
  int32_t slow_request_ms = 500;                 // pelton.slow.request.ms
  ConnectionLimitsConfig connection_limits;
  std::string inter_broker_listener = "PLAINTEXT";  // not held to max.connections when there are others
  int32_t fetch_max_bytes = 57'671'680;
  int32_t max_fetch_sessions = 1'000;           // max.incremental.fetch.session.cache.slots
  int32_t request_partition_limit = 2'000;      // max.request.partition.size.limit
  int32_t producer_id_expiration_ms = 86'400'000;

  // the metadata log
  int32_t metadata_segment_bytes = 1 << 30;             // metadata.log.segment.bytes
  int32_t metadata_small_segment_bytes = 0;             // internal.metadata.log.segment.bytes; 0 = not set
  int64_t metadata_segment_ms = 604'800'000;            // metadata.log.segment.ms
  int64_t metadata_delete_delay_ms = 60'000;            // internal.metadata.delete.delay.millis
  int64_t metadata_snapshot_bytes = 20'971'520;         // metadata.log.max.record.bytes.between.snapshots
  int64_t metadata_snapshot_interval_ms = 3'600'000;    // metadata.log.max.snapshot.interval.ms; 0 = never
  int64_t metadata_retention_bytes = 104'857'600;       // metadata.max.retention.bytes; negative = no limit
  int64_t metadata_retention_ms = 604'800'000;          // metadata.max.retention.ms; negative = no limit

  // background
  int64_t verifier_bytes_per_second = 4'194'304;  // pelton.log.verifier.bytes.per.second
  int64_t verifier_interval_ms = 604'800'000;     // pelton.log.verifier.interval.ms
  bool log_cleaner_enable = true;
  int32_t log_cleaner_threads = 1;
  int64_t log_cleaner_backoff_ms = 15'000;
  int64_t log_cleaner_dedupe_bytes = 134'217'728;        // log.cleaner.dedupe.buffer.size, of all shards together
  double log_cleaner_bytes_per_second = std::numeric_limits<double>::max();  // log.cleaner.io.max.bytes.per.second
  int64_t log_retention_check_interval_ms = 300'000;
  int64_t flush_offset_checkpoint_interval_ms = 60'000;
  int64_t start_offset_checkpoint_interval_ms = 0;    // 0 or less: no interval of its own
  int64_t high_watermark_checkpoint_interval_ms = 0;  // 0 or less: no interval of its own
  int64_t producer_id_expiration_check_interval_ms = 600'000;
  int64_t log_initial_task_delay_ms = -1;       // -1: not set
  int64_t max_startup_time_ms = std::numeric_limits<int64_t>::max();  // server.max.startup.time.ms
  int64_t max_partitions = -1;                  // pelton.max.partitions; -1 follows from the memory.
  int64_t producers_max_bytes = -1;             // pelton.producers.max.bytes; -1 is a share of the memory.
  int64_t groups_max_bytes = -1;                // pelton.groups.max.bytes; -1 = a share of the machine's memory
  std::string send_path = "auto";               // pelton.fetch.send.path: auto, sendfile, splice, copy
  int32_t busy_poll_us = 0;                     // pelton.busy.poll.us
  int64_t journal_bytes = 33'554'432;           // pelton.journal.bytes
  int64_t tail_bytes = -1;                      // Only tests set the budget for tails.
  int64_t grown_journal_bytes = 0;              // It replaces the default of that key while many logs are active.
  int32_t recovery_threads = 2;                 // num.recovery.threads.per.data.dir
  std::string io_backend = "auto";              // pelton.io.backend: auto, io_uring, epoll
  std::string cache_probe = "auto";             // pelton.page.cache.probe: auto, mincore

  // The texts behind all this, and those of keys that do nothing: what DescribeConfigs tells.
  ConfigLayers layers;
  ConfigTexts places;  // where the texts of the files were given, by key: "server.properties line 3"
};

}  // namespace pelton::broker
