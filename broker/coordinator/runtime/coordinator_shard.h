// Hosts one shard's coordinators of an internal topic: one for each partition of that topic that the shard leads.
// It loads them as deferred work, and flushes their records once per event loop iteration.
// A load that waits for its disk lets the loads on other disks go ahead.
//
// Only its shard uses it. The shard's partitions outlive it. Its owner must destroy it before anything that the state
// machines refer to.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/coordinator/runtime/coordinator_partition.h"
#include "broker/coordinator/runtime/shard_environment.h"
#include "broker/replica/partition/replica_listener.h"
#include "reactor/base/uuid.h"
#include "reactor/core/loop.h"
#include "reactor/core/work_budget.h"
#include "storage/log/read/disk_lookups.h"

namespace pelton::broker::coordinator {

class CoordinatorShard final : public CoordinatorHost, public ReplicaListener {
 public:
  // The strings are constants.
  struct Options {
    std::string_view topic;
    WriteOptions write;
    size_t load_buffer_bytes = 0;
    // The pause between a failed write and the next load. Without it, a state machine that writes as soon as it is
    // loaded would keep the shard busy for as long as its writes fail.
    int32_t reload_delay_ms = 500;
    // These three appear in log messages about loading.
    std::string_view keys;      // For example "groups".
    std::string_view state;     // For example "group state".
    std::string_view contents;  // For example "the offsets of all groups".
  };

  // `machine` and `writer` are null unless `error` is kNone. They are valid until the event loop continues.
  struct Found {
    proto::ErrorCode error = proto::ErrorCode::kNone;
    StateMachine* machine = nullptr;
    RecordWriter* writer = nullptr;
  };

  // `index` is -1 if there is no further coordinator. `machine` is null unless the coordinator is loaded.
  struct Listed {
    int32_t index = -1;
    proto::ErrorCode error = proto::ErrorCode::kNone;
    StateMachine* machine = nullptr;
  };

  CoordinatorShard(BrokerShard& here, const Options& options, StateMachineFactory& factory);
  ~CoordinatorShard();
  CoordinatorShard(const CoordinatorShard&) = delete;
  CoordinatorShard& operator=(const CoordinatorShard&) = delete;

  // The shard leads the partition in this epoch. A coordinator of an earlier epoch is unloaded, and a new one is
  // loaded. The call has no effect if the epoch is not new or the partition is offline.
  void elected(int32_t index, int32_t leader_epoch);
  // The shard no longer leads the partition. Everything that waits gets kNotCoordinator.
  void resigned(int32_t index);
  // Derives both events from the shard's catalog. Call it after the shard's partitions have followed that catalog.
  void follow_catalog();
  // Unloads every coordinator. Later lookups get kNotCoordinator.
  void stop();

  // The error says that the coordinator is elsewhere, loading or overloaded.
  Found find(std::string_view key);
  // Ignores overload. It is for reads, and for requests that check RecordWriter::write_error() before they write.
  Found find_loaded(std::string_view key);
  Found find_partition(int32_t index);
  // Returns the first coordinator whose partition index is at least `index`.
  Listed list_from(int32_t index);
  // Calls visit(StateMachine&) for each loaded coordinator.
  template <class Visit>
  void for_each_loaded(const Visit& visit) {
    for (auto& [index, hosted] : coordinators_) {
      if (hosted.runtime.state() == CoordinatorPartition::State::kActive) visit(hosted.runtime.machine());
    }
  }

  Environment& environment() { return environment_; }
  [[nodiscard]] const Options& options() const { return options_; }
  // Returns why the last load has failed, for each partition that has not been loaded since.
  [[nodiscard]] const std::map<int32_t, std::string>& load_failures() const { return logged_failures_; }

 private:
  struct Hosted {
    Hosted(CoordinatorShard& shard, Partition& partition, int32_t leader_epoch);
    void load();
    void on_log_committed(proto::ErrorCode error);

    CoordinatorShard& host;
    Timer reload = Timer::bind<&Hosted::load>(this);
    CommitWaiter log_committed;
    // These two identify the log that the state was read from.
    const Uuid topic_id;
    const uint32_t log_generation;
    bool failed_on_lack = false;  // The load has failed while the log had missing or damaged records.
    CoordinatorPartition runtime;
  };

  void on_replica_removed(Partition& partition) override;
  void on_condition_changed(Partition& partition) override;
  void wants_flush(CoordinatorPartition& partition) override;
  void wants_reload(CoordinatorPartition& partition) override;

  CoordinatorPartition* runtime_of(int32_t index);
  CoordinatorPartition* runtime_of(std::string_view key);
  void drop(int32_t index);
  void retry_failed();
  void flush_all();
  void load_more();
  void load_some();
  bool prefetch_slice(const CoordinatorPartition& partition, size_t max_bytes);
  // Returns whether the partition leaves the queue of loads.
  bool load_slice(CoordinatorPartition& partition, size_t max_bytes, WorkStep& step);
  void report_load(const CoordinatorPartition& partition);

  BrokerShard& here_;
  const Options options_;
  StateMachineFactory& factory_;
  ShardEnvironment environment_;
  std::vector<CoordinatorPartition*> to_flush_;
  std::vector<CoordinatorPartition*> to_load_;
  TurnEnd flush_end_ = TurnEnd::bind<&CoordinatorShard::flush_all>(this, kPhaseWrite);
  DeferredWork load_ = DeferredWork::bind<&CoordinatorShard::load_some>(this);
  Timer retry_ = Timer::bind<&CoordinatorShard::retry_failed>(this);
  uint64_t retry_delay_ns_ = 0;
  std::map<int32_t, std::string> logged_failures_;  // It holds the last failure of each partition that is not loaded.
  storage::DiskLookups prefetches_;
  bool stopped_ = false;
  std::map<int32_t, Hosted> coordinators_;  // The key is the partition index.
  // These coordinators are unloaded, but their logs may still read the bytes of their batches.
  std::vector<std::map<int32_t, Hosted>::node_type> dropped_;
};

}  // namespace pelton::broker::coordinator
