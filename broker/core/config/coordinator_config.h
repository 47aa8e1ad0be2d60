// The settings of transactions and of groups that use the consumer protocol (KIP-848). Times are in milliseconds.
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

}  // namespace pelton::broker
