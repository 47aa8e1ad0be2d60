// BrokerShard: everything of the broker that one shard owns. Handlers get it as `here`.
//
// Owner: its shard's thread; nothing in it is touched from another. Shared constants (config, log
// directory, start time) are const or say themselves which calls are allowed.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "broker/core/common/close_reason.h"
#include "broker/core/common/notices.h"
#include "broker/core/common/request_metrics.h"
#include "broker/core/common/tls_facts.h"
#include "broker/core/common/waits.h"
#include "broker/core/config/broker_config.h"
#include "broker/core/metadata/kept_metadata.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/connection_order.h"
#include "broker/core/shard/disk_failure_listener.h"
#include "broker/core/shard/metadata_listener.h"
#include "broker/core/shard/shard_calls.h"
#include "reactor/base/duration.h"
#include "reactor/core/shard.h"
#include "storage/dir/log_dirs.h"
#include "storage/log/core/shard_storage.h"

namespace pelton {
class HelperThreads;     // reactor/workers/helper_threads.h
}

namespace pelton::broker {

// Subsystems of higher layers. ServerShard owns them, and only code in their layer or above can call them.
struct Services;         // api/services/services.h
class AuditLog;          // security/auth/audit_log.h
class Authorizer;        // security/auth/authorizer.h
class PartitionSet;      // replica/partition/partition_set.h

class InboundPeers;
struct SharedBudgets;
struct DelayHistory;  // delay_history.h
class StallReporter;  // stall_reporter.h

struct ShardCounters {
  uint64_t requests = 0;
  uint64_t requests_hopped = 0;       // requests, or parts of requests, sent to another shard
  uint64_t connections_accepted = 0;
  uint64_t connections_moved_here = 0;
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
  uint64_t bytes_from_files = 0;
  uint64_t logins = 0;                // SASL authentications that succeeded, the first of each connection.
  uint64_t reauthentications = 0;
  uint64_t failed_logins = 0;
  uint64_t denials = 0;               // Authorizations that failed, apart from those that filter a list.
  uint64_t throttled_requests = 0;
  uint64_t throttle_ms = 0;           // The sum of their throttle times.
  std::array<uint64_t, kWaitNames.size()> slow_requests{};
  TlsCounters tls;
  CloseCounts connections_closed{};           // those that never became one too
};

struct BrokerShard {
  Shard& shard;
  ShardCalls calls{shard};  // It outlives every member that can hold a CallReply.
  ConnectionOrder connection_order{shard.loop().budget()};
  // This shard's own copy of the newest configuration; changes in use_catalog(), between two turns' work.
  const BrokerConfig& config;
  const storage::LogDirs& log_dirs;
  DiskFailureListener& disk_failures;
  const std::shared_ptr<SharedBudgets> budgets;       // All shards of the broker have the same object.
  const std::shared_ptr<InboundPeers> inbound_peers;  // All shards of the broker have the same object.
  storage::ShardStorage storage;
  Notices notices;  // before those that tell

  // The newest snapshot this shard has applied; never null after start-up.
  std::shared_ptr<const CatalogSnapshot> catalog;
  KeptMetadata kept_metadata;  // of that one
  PartitionSet* partitions = nullptr;
  Authorizer* authorizer = nullptr;  // It is null without authorizer.class.name.
  AuditLog* audit = nullptr;
  const Services* services = nullptr;  // Only api/, monitoring/ and server/ use it.
  HelperThreads* helpers = nullptr;    // of the process; may be called from any shard
  std::vector<MetadataListener*> metadata_listeners;
  int64_t broker_epoch = -1;  // It is set before the shard gets its first partition.

  ShardCounters counters;
  RequestMetrics request_metrics;
  const std::unique_ptr<DelayHistory> delays;
  const std::unique_ptr<StallReporter> stall_reporter;
  uint64_t requests_in_flight = 0;          // of its connections: begun, and their answers have not left
  // What waits for something else than its shard (in Apache Kafka: in a purgatory): fetches for data, produces with
  // acks=all until their batches are committed; and the partitions that they watch, each by itself.
  uint64_t delayed_fetches = 0;
  uint64_t delayed_produces = 0;
  uint64_t fetch_watches = 0;
  uint64_t produce_watches = 0;
  uint64_t unsent_bytes = 0;                // in memory, of answers that have not left
  // All that other shards read: for choosing where a connection goes.
  std::atomic<size_t> open_connections{0};
  std::atomic<size_t> member_connections{0};  // those of them whose last work was a coordinator's
  bool stopping = false;                    // waits end with what there is

  // peers: those of all shards by id, this one included; complete before the loops run.
  BrokerShard(Shard& its_shard, const BrokerConfig& its_config, const storage::LogDirs& its_log_dirs,
              DiskFailureListener& its_disk_failures, const std::vector<std::unique_ptr<BrokerShard>>& peers);
  virtual ~BrokerShard();

  const BrokerShard& peer(ShardId id) const { return *peers_[id]; }
  uint64_t slow_request_ns() const { return ns_of_ms(config_.slow_request_ms); }
  // Returns whether a wait of this length could be the main one of a slow request.
  bool is_worth_explaining(uint64_t waited_ns) const { return waited_ns >= slow_request_ns() / 4; }
  // Starts the timer on this shard's event loop, or moves it if it is running.
  void start_timer(Timer& timer, uint64_t delay_ns) const {
    shard.loop().timers().start(timer, shard.loop().now_ns() + delay_ns);
  }
  // Shows handlers of this shard what `newest` says, its configuration of the broker too.
  void use_catalog(std::shared_ptr<const CatalogSnapshot> newest);
  // Calls MetadataListener::on_catalog_applied on every listener.
  void notify_catalog_applied();

 private:
  BrokerConfig config_;
  const std::vector<std::unique_ptr<BrokerShard>>& peers_;
};

inline constexpr ShardId kCatalogShard = 0;

}  // namespace pelton::broker
