#include "broker/replica/partition/checkpoints.h"

#include "broker/replica/partition/replica.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/core/log_compaction.h"

namespace pelton::broker {

storage::PartitionCheckpoint checkpoint_of(Partition& partition) {
  const storage::Log& log = partition.log();
  const bool has_time = partition.is_replicated() && partition.config().compact_policy;
  return {partition.id(), log.recovery_point(), log.log_start_offset(),
          partition.high_watermark().offset, partition.topic_id(), log.home(), log.compaction().clean_end(),
          has_time ? partition.replica()->condition().caught_up_ms() : 0, log.producers().idle_offset()};
}

std::vector<storage::PartitionCheckpoint> checkpoints_of(PartitionSet& partitions) {
  std::vector<storage::PartitionCheckpoint> all;
  all.reserve(partitions.size());
  partitions.for_each([&](Partition& partition) { all.push_back(checkpoint_of(partition)); });
  return all;
}

}  // namespace pelton::broker
