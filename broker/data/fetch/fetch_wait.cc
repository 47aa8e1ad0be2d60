#include "broker/data/fetch/fetch_wait.h"

#include <algorithm>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"

namespace pelton::broker {

const storage::LogPosition& read_limit(Partition& partition, ReadsTo reader) {
  switch (reader) {
    case ReadsTo::kLastStable:
      return partition.last_stable();
    case ReadsTo::kLogEnd:
      return partition.log().written_end();
    default:
      return partition.high_watermark();
  }
}

void watch_limit(Partition& partition, ReadsTo reader, PartitionWatch& watch) {
  if (reader == ReadsTo::kLogEnd) return partition.watch_log_end(watch);
  partition.watch(watch);
}

bool serves_reads(const Partition& partition, bool leader_only) {
  return partition.is_leader() || (!leader_only && !partition.replica()->truncating());
}

FetchProgress progress_of(const BrokerShard& here, const FetchWait& wait) {
  Partition* partition = here.partitions->find(wait.topic_id, wait.index);
  if (partition == nullptr || partition->retired() || partition->log().failed() || here.stopping)
    return {.answer_now = true};
  bool new_epoch = wait.current_leader_epoch >= 0 && wait.current_leader_epoch != partition->leader_epoch();
  if (new_epoch || !serves_reads(*partition, wait.leader_only)) return {.answer_now = true};
  if (wait.fetch_offset < partition->log().log_start_offset()) return {.answer_now = true};
  const storage::LogPosition& limit = read_limit(*partition, wait.reads_to);
  if (wait.fetch_offset >= limit.offset) return {};
  if (wait.start.segment_base < limit.segment_base) return {.answer_now = true, .segment_ended = true};
  uint64_t between = partition->log().bytes_between(wait.start, limit);
  return {.bytes = std::min<uint64_t>(between, static_cast<uint64_t>(std::max(wait.max_bytes, 0)))};
}

}  // namespace pelton::broker
