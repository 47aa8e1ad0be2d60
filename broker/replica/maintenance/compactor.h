// Compactor finds the logs of one shard in one log directory that need compaction, every log.cleaner.backoff.ms, and
// at once if a round leaves further work. It starts a round for each of them as soon as the CompactionScheduler
// permits, so several of its rounds may run at once.
//
// It belongs to its shard, and outlives the scheduler's threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/maintenance/compaction_round.h"
#include "broker/replica/maintenance/compaction_scheduler.h"
#include "broker/replica/partition/partition_walk.h"
#include "reactor/core/timer_wheel.h"
#include "storage/log/read/cold_read.h"

namespace pelton::broker {

class Compactor final : private ReplicaListener {
 public:
  // `disk` is the directory's index in the scheduler.
  Compactor(BrokerShard& here, const storage::LogDir& directory, size_t disk, CompactionScheduler& scheduler);
  void start();

 private:
  void on_replica_removed(Partition& partition) override;
  void on_due();
  static void on_cold_read(void* self);
  void on_round_ended(bool advanced);
  void on_permit_released();
  void end_idle_threads();
  bool collect_candidates(WorkStep& step);
  bool start_round(ReplicaKey key);
  bool poll_permit();
  void release_permit();
  void wait(uint64_t ns);

  BrokerShard& here_;
  const storage::LogDir& directory_;
  const size_t disk_;
  CompactionScheduler& scheduler_;
  std::vector<ReplicaKey> candidates_;  // The last one is next.
  PartitionWalk walk_;                  // It fills candidates_.
  bool walks_again_ = false;            // A round has ended during which logs have become due.
  std::unique_ptr<storage::ColdRead> cold_;
  std::optional<CompactionScheduler::Permit> permit_;  // It is for the next candidate.
  bool polling_ = false;                               // due_ is running in order to poll permit_.
  CompactionFailures failures_;
  CompactionBacklog backlog_{here_, directory_};
  std::map<ReplicaKey, CompactionRound> rounds_;
  Timer due_ = Timer::bind<&Compactor::on_due>(this);
  DeferredWork rest_ = DeferredWork::bind<&Compactor::on_due>(this);
  Timer idle_check_ = Timer::bind<&Compactor::end_idle_threads>(this);
};

}  // namespace pelton::broker
