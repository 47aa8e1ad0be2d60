// The settings of a broker that is a member of a KRaft cluster (process.roles=broker).
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>
#include <vector>

namespace pelton::broker {

struct ControllerAddress {
  int32_t id = -1;  // It is -1 for an entry of controller.quorum.bootstrap.servers.
  std::string host;
  uint16_t port = 0;
};

struct ClusterConfig {
  static constexpr int64_t kUnthrottled = std::numeric_limits<int64_t>::max();

  // Only configuration and broker/server read `enabled`. Other code asks the question that it depends on.

  // Other brokers may lead, follow or coordinate, and they are listed in the catalog.
  [[nodiscard]] bool has_other_brokers() const { return enabled; }
  // The metadata may change without waiting for this broker, so its catalog can be late and can skip states.
  [[nodiscard]] bool catalog_may_lag() const { return enabled; }
  // A lost or damaged log waits for its leader, which refills it if the partition has another replica.
  [[nodiscard]] bool can_refill_logs() const { return enabled; }
  // This process keeps the metadata log in one of its directories. To change metadata, call ControllerClient.
  [[nodiscard]] bool owns_metadata_log() const { return !enabled; }

  bool enabled = false;  // If it is false, the broker is a single node and no other field applies.
  std::vector<ControllerAddress> controllers;
  std::string controller_listener;  // The first of controller.listener.names.
  bool controller_tls = false;
  bool controller_sasl = false;

  int32_t heartbeat_interval_ms = 2'000;        // broker.heartbeat.interval.ms
  int32_t session_timeout_ms = 9'000;           // broker.session.timeout.ms
  int32_t registration_timeout_ms = 60'000;     // initial.broker.registration.timeout.ms
  bool controlled_shutdown = true;              // controlled.shutdown.enable
  int32_t quorum_request_timeout_ms = 2'000;    // controller.quorum.request.timeout.ms
  int32_t controller_timeout_ms = 30'000;       // controller.socket.timeout.ms
  int32_t log_dir_failure_timeout_ms = 30'000;  // log.dir.failure.timeout.ms
  bool fast_failover = true;                    // pelton.failover.fast

  int32_t default_replication_factor = -1;     // default.replication.factor; -1 leaves it to the controller
  int32_t min_insync_replicas = 1;             // min.insync.replicas
  int32_t offsets_replication_factor = 3;      // offsets.topic.replication.factor
  int32_t transaction_replication_factor = 3;  // transaction.state.log.replication.factor
  int32_t transaction_min_isr = 2;             // transaction.state.log.min.isr

  int64_t replica_lag_time_max_ms = 30'000;               // replica.lag.time.max.ms
  int32_t replica_fetch_backoff_ms = 1'000;               // replica.fetch.backoff.ms
  int32_t replica_fetch_max_bytes = 1'048'576;            // replica.fetch.max.bytes
  int32_t replica_fetch_min_bytes = 1;                    // replica.fetch.min.bytes
  int32_t replica_fetch_response_max_bytes = 10'485'760;  // replica.fetch.response.max.bytes
  int32_t replica_fetch_wait_max_ms = 500;                // replica.fetch.wait.max.ms
  int64_t leader_response_bytes = -1;                     // Only tests replace the budget of resources.h.
  int32_t replica_socket_timeout_ms = 30'000;             // replica.socket.timeout.ms
  int32_t follower_stall_ms = 2000;                       // pelton.follower.stall.ms
  bool pipelines_fetches = true;                          // pelton.replica.fetch.pipelining
  bool rack_aware_reads = false;                          // replica.selector.class

  int64_t leader_throttled_rate = kUnthrottled;    // leader.replication.throttled.rate
  int64_t follower_throttled_rate = kUnthrottled;  // follower.replication.throttled.rate
  int64_t log_move_rate = kUnthrottled;            // replica.alter.log.dirs.io.max.bytes.per.second
};

// The partitions of a topic whose replication this broker throttles.
struct ThrottledReplicas {
  [[nodiscard]] bool contains(int32_t partition) const { return all || std::ranges::binary_search(sorted, partition); }
  bool operator==(const ThrottledReplicas&) const = default;

  bool all = false;
  std::vector<int32_t> sorted;
};

// The effective replication settings of one topic.
struct TopicReplication {
  bool operator==(const TopicReplication&) const = default;

  int32_t min_insync_replicas = 1;
  ThrottledReplicas leader_throttled;    // leader.replication.throttled.replicas
  ThrottledReplicas follower_throttled;  // follower.replication.throttled.replicas
};

}  // namespace pelton::broker
