// CompactionRound drives one storage::Compaction. It runs each step on the thread of its permit, applies the result to
// the log on the owning shard, and pauses between steps.
//
// A Compactor owns it. A round that a shutdown interrupts leaves only files that the next startup removes or swaps in.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/maintenance/compaction_backlog.h"
#include "broker/replica/maintenance/compaction_scheduler.h"
#include "broker/replica/maintenance/compaction_warnings.h"
#include "reactor/core/timer_wheel.h"
#include "storage/compaction/compaction.h"
#include "storage/file/paced_files.h"

namespace pelton::broker {

class Partition;

// The failures of earlier rounds of one shard in one log directory.
struct CompactionFailures {
  struct Retry {
    uint64_t at_ns = 0;
    // If this is set, another value of Log::truncations() ends the wait, because a repair may have removed its cause.
    std::optional<uint32_t> truncations;
  };

  std::map<ReplicaKey, Retry> retries;
  CompactionWarnings warnings;
  bool sync_failed = false;  // No further round may start.
};

class CompactionRound {
 public:
  // Starts the round, which takes over the granted permit. `on_end` must not destroy the round, and
  // learns whether it has cleaned further records.
  CompactionRound(BrokerShard& here, Partition& partition, storage::CompactionPlan plan, CompactionScheduler& scheduler,
                  CompactionScheduler::Permit permit, CompactionFailures& failures, CompactionBacklog& backlog,
                  std::function<void(bool advanced)> on_end);

  [[nodiscard]] bool ended() const { return round_ == nullptr; }
  void note_replica_removed();

 private:
  // What the round has put in place so far.
  struct RoundTotals {
    void add(const storage::Compaction::Rewritten& segment);
    void add(const storage::SegmentSwap& swap);

    uint64_t began_ns = 0;
    uint64_t planned_bytes = 0;
    int64_t freed_bytes = 0;  // Recompression can make a segment larger.
    int64_t removed_records = 0;
    size_t rewritten_segments = 0;
    size_t merged_segments = 0;
  };

  [[nodiscard]] Partition* find_partition() const;
  void on_due();
  void submit();
  void work(HelperContext& context);  // It runs on the permit's thread.
  void worked(Shard& shard);
  void apply_step();
  void report_backlog();
  bool round_is_valid(Partition* partition) const;
  // These two return false if the round is over.
  bool report_unreadable(Partition& partition);
  bool take_step(Partition& partition);
  void take_failure(Partition& partition, SysError error);
  void log_round(const Partition& partition) const;
  void end_round();
  void wait(uint64_t ns);
  uint64_t throttle_delay_ns();

  BrokerShard& here_;
  const storage::LogDir& directory_;
  CompactionScheduler& scheduler_;
  const CompactionScheduler::Permit permit_;
  storage::DiskWatch::Operation operation_;  // It lasts from the start of a step until that has been applied.
  CompactionFailures& failures_;
  CompactionBacklog& backlog_;
  const std::function<void(bool advanced)> on_end_;
  const ReplicaKey key_;
  const uint32_t log_generation_;  // It identifies the log that the round was planned for.
  const uint32_t truncations_;
  const bool keeps_deletions_;
  bool replica_removed_ = false;  // Another log may have taken its place under the same topic id.
  bool advanced_ = false;
  const int64_t planned_end_;
  storage::PacedFiles* files_;  // The round owns it.
  std::unique_ptr<storage::Compaction> round_;
  RoundTotals totals_;
  size_t reported_ = 0;  // This many of the round's unreadable places have been reported.

  // These members describe the latest step.
  storage::Compaction::Step step_ = storage::Compaction::Step::kMore;
  Partition* in_step_ = nullptr;
  bool step_pending_ = false;  // The log has not finished the renames of step_.
  uint64_t began_ns_ = 0;
  uint64_t cpu_ns_ = 0;
  uint64_t bytes_before_ = 0;
  double throttle_position_ = 0;

  Timer due_ = Timer::bind<&CompactionRound::on_due>(this);
  HelperJob job_ = HelperJob::bind<&CompactionRound::work, &CompactionRound::worked>(this);
};

}  // namespace pelton::broker
