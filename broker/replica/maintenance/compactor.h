// Compactor: one shard's compaction of topics with cleanup.policy=compact in one log directory. Looks at its partitions
// every log.cleaner.backoff.ms; those that have enough to clean are cleaned one after the other
// (storage/compaction/compaction.h), on the thread that may wait for the disk, with pauses as long as the work, and no
// faster than log.cleaner.io.max.bytes.per.second.
//
// One round runs at a time in the process, and has all of log.cleaner.dedupe.buffer.size: each reads its log from the
// first segment on, however few keys it has room for. A round that waits too long for its disk lets the rounds of
// other log directories go ahead, and queues again before its next step.
//
// Owner shard: one for each log directory. Lifetime: from the start until the helpers have ended; a round that a stop
// interrupts leaves only files that the next startup removes or swaps in.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/maintenance/compaction_warnings.h"
#include "broker/replica/partition/partition_walk.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/workers/helper_threads.h"
#include "storage/compaction/compaction.h"
#include "storage/log/cold_read.h"

namespace pelton::broker {

class Partition;

// Whose turn it is: the shards' in the order in which they asked. Any thread.
struct CompactionTurns {
  std::atomic<uint64_t> asked{0};
  std::atomic<uint64_t> ended{0};
};

// One compactor's place in a CompactionTurns.
class CompactionTicket {
 public:
  explicit CompactionTicket(CompactionTurns& turns) : turns_(turns) {}
  // Queues if that has not happened yet, and returns whether the turn has come.
  bool acquire();
  // Ends the turn. Call it only if the ticket has the turn or is not queued.
  void release();

 private:
  CompactionTurns& turns_;
  std::optional<uint64_t> number_;
};

class Compactor final : private ReplicaListener {
 public:
  Compactor(BrokerShard& here, const storage::LogDir& directory, HelperThreads& helpers, CompactionTurns& of_disk,
            CompactionTurns& of_process);
  void start();

 private:
  // What the current round has put in place so far.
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

  void on_replica_removed(Partition& partition) override;
  void on_due();
  bool has_turn();
  void end_turn();
  void watch_disk();
  void on_disk_overdue();
  void begin_next();
  static void on_cold_read(void* self);
  void submit();
  void work(HelperContext&);  // on a helper
  void worked(Shard&);
  void apply_step();
  bool round_is_valid(Partition* partition) const;
  // False: the round is over.
  bool take_step(Partition& partition);
  void take_failure(Partition& partition, SysError error);
  void log_round(const Partition& partition) const;
  void end_round();
  void wait(uint64_t ns);
  uint64_t pause_ns();

  BrokerShard& here_;
  const storage::LogDir& directory_;
  HelperThreads& helpers_;
  CompactionTicket disk_turn_;  // It lasts for the whole round, so each disk holds at most one key map.
  CompactionTicket process_turn_;
  Timer disk_overdue_ = Timer::bind<&Compactor::on_disk_overdue>(this);
  Timer due_;
  HelperJob job_;
  std::vector<std::pair<Uuid, int32_t>> to_look_at_;  // the next one last
  PartitionWalk walk_;                                // It fills to_look_at_.
  std::unique_ptr<storage::ColdRead> cold_;
  std::pair<Uuid, int32_t> partition_;                // of the round
  uint32_t log_generation_ = 0;                       // It identifies the log that the round was planned for.
  uint32_t truncations_ = 0;
  const Partition* in_step_ = nullptr;
  bool keeps_deletions_ = false;
  bool replica_removed_ = false;  // Another log may have taken its place under the same topic id.
  std::unique_ptr<storage::Compaction> round_;
  storage::Compaction::Step step_ = storage::Compaction::Step::kMore;
  std::map<std::pair<Uuid, int32_t>, uint64_t> resting_;  // until when those that failed are passed over
  RoundTotals totals_;
  CompactionWarnings warnings_;
  bool step_pending_ = false;  // The log has not finished the renames of step_.
  bool gave_up_ = false;      // a sync has failed
  uint64_t began_ns_ = 0;     // the step
  uint64_t bytes_before_ = 0;  // of the round, when it began
};

}  // namespace pelton::broker
