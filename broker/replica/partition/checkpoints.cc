#include "broker/replica/partition/checkpoints.h"

#include "broker/replica/partition/replica.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/core/log_compaction.h"

namespace pelton::broker {
namespace {

int64_t caught_up_ms_of(Partition& partition) {
  if (!partition.is_replicated()) return 0;
  const ReplicaCondition& condition = partition.replica()->condition();
  if (condition.trust().state() == Trust::State::kJoining) return kJoiningMark;
  if (partition.config().compact_policy) return condition.caught_up_ms();
  // The copy may be verified before the next checkpoint.
  return condition.complete() ? 0 : kJoiningMark;
}

}  // namespace

storage::PartitionCheckpoint checkpoint_of(Partition& partition) {
  const storage::Log& log = partition.log();
  return {partition.id(), log.recovery_point(), log.log_start_offset(),
          partition.high_watermark().offset, partition.topic_id(), log.home(), log.compaction().clean_end(),
          caught_up_ms_of(partition), log.producers().idle_offset()};
}

std::vector<storage::PartitionCheckpoint> checkpoints_of(PartitionSet& partitions) {
  std::vector<storage::PartitionCheckpoint> all;
  all.reserve(partitions.size());
  partitions.for_each([&](Partition& partition) { all.push_back(checkpoint_of(partition)); });
  return all;
}

}  // namespace pelton::broker
