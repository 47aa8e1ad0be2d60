// The settings of transactions, and of consumer, share and streams groups. Times are in milliseconds.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace pelton::broker {

struct TransactionConfig {
  int32_t max_timeout_ms = 900'000;         // transaction.max.timeout.ms
  int32_t id_expiration_ms = 604'800'000;   // transactional.id.expiration.ms
  int32_t log_partitions = 50;              // transaction.state.log.num.partitions
  int32_t log_segment_bytes = 104'857'600;  // transaction.state.log.segment.bytes
  int32_t load_buffer_bytes = 5'242'880;    // transaction.state.log.load.buffer.size
  bool verify_partitions = true;            // transaction.partition.verification.enable
  int64_t max_bytes = -1;                   // pelton.transactions.max.bytes; -1 is a share of the memory.
};

struct ConsumerGroupConfig {
  int32_t session_timeout_ms = 45'000;                     // group.consumer.session.timeout.ms
  int32_t heartbeat_interval_ms = 5'000;                   // group.consumer.heartbeat.interval.ms
  int32_t assignment_interval_ms = 1'000;                  // group.consumer.assignment.interval.ms
  int32_t regex_refresh_interval_ms = 600'000;             // group.consumer.regex.refresh.interval.ms
  int32_t max_size = INT32_MAX;                            // group.consumer.max.size
  bool offload_assignor = true;                            // group.consumer.assignor.offload.enable
  bool upgrade = true;                                     // group.consumer.migration.policy
  bool downgrade = true;                                   // group.consumer.migration.policy
  bool enabled = true;                                     // group.coordinator.rebalance.protocols
  std::vector<std::string> assignors{"uniform", "range"};  // group.consumer.assignors; the first is the default.
};

// The keys begin with "group.share.", except where a comment names one.
struct ShareGroupConfig {
  int32_t session_timeout_ms = 45'000;
  int32_t heartbeat_interval_ms = 5'000;
  int32_t assignment_interval_ms = 1'000;
  int32_t initialize_retry_interval_ms = 30'000;
  int32_t max_size = 200;
  int32_t max_sessions = 2'000;
  int32_t lock_duration_ms = 30'000;
  int32_t delivery_count_limit = 5;
  int32_t max_record_locks = 2'000;
  bool offload_assignor = true;
  bool create_dead_letter_topics = false;   // errors.deadletterqueue.auto.create.topics.enable
  std::string dead_letter_prefix = "dlq.";  // errors.deadletterqueue.topic.name.prefix
};

// The keys begin with "share.coordinator.".
struct ShareStateConfig {
  int32_t partitions = 50;
  int32_t replication_factor = 3;  // It applies only in a cluster, as does min_isr.
  int32_t min_isr = 2;
  int32_t segment_bytes = 104'857'600;
  int32_t compression_codec = 0;
  int32_t load_buffer_bytes = 5'242'880;
  int32_t write_timeout_ms = 5'000;
  int32_t updates_per_snapshot = 500;
  int32_t cold_snapshot_interval_ms = 300'000;
  int32_t prune_interval_ms = 300'000;
};

// The keys begin with "group.streams.".
struct StreamsGroupConfig {
  int32_t session_timeout_ms = 45'000;
  int32_t heartbeat_interval_ms = 5'000;
  int32_t assignment_interval_ms = 1'000;
  int32_t initial_rebalance_delay_ms = 3'000;
  int32_t task_offset_interval_ms = 60'000;
  int32_t max_size = INT32_MAX;
  int32_t standby_replicas = 0;
  int64_t acceptable_recovery_lag = 10'000;
  bool offload_assignor = true;
  bool enabled = true;  // group.coordinator.rebalance.protocols
  std::vector<std::string> rack_aware_tags;
};

}  // namespace pelton::broker
