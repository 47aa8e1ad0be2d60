#include "broker/data/fetch/fetch_wait.h"

#include <algorithm>
#include <functional>
#include <iterator>

#include <boost/container_hash/hash.hpp>

#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/fetch_subscription.h"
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

bool serves_reads(const Partition& partition, bool leader_only) {
  return partition.is_leader() || (!leader_only && !partition.replica()->truncating());
}

size_t hash_value(const PartitionReader& reader) {
  size_t hash = std::hash<Uuid>{}(reader.topic_id);
  for (const int32_t number : {reader.index, reader.current_leader_epoch, reader.last_fetched_epoch, reader.follower})
    boost::hash_combine(hash, number);
  boost::hash_combine(hash, reader.follower_epoch);
  return hash;
}

PartitionView view_of(const BrokerShard& here, Partition* partition, const PartitionReader& reader) {
  if (partition == nullptr || partition->retired() || partition->log().failed() || here.stopping) return {};
  const bool new_epoch = reader.current_leader_epoch >= 0 && reader.current_leader_epoch != partition->leader_epoch();
  if (new_epoch || !serves_reads(*partition, reader.leader_only)) return {};
  return {.serves = true,
          .limit = read_limit(*partition, reader.reads_to),
          .high_watermark = partition->high_watermark().offset,
          .last_stable_offset = partition->last_stable().offset,
          .log_start_offset = partition->log().log_start_offset()};
}

std::optional<PartitionView> view_for(const BrokerShard& here, const FetchWait& wait) {
  if (wait.subscription == nullptr)
    return view_of(here, here.partitions->find(wait.reader.topic_id, wait.reader.index), wait.reader);
  if (!wait.subscription->has_view_since(wait.version)) return std::nullopt;
  return wait.subscription->view();
}

bool watch_for(const BrokerShard& here, const FetchWait& wait, PartitionWatch& watch) {
  if (wait.subscription != nullptr) {
    wait.subscription->watch(watch, wait.fetch_offset);
  } else {
    Partition& partition = *here.partitions->find(wait.reader.topic_id, wait.reader.index);
    wait.reader.reads_to == ReadsTo::kLogEnd ? partition.watch_log_end(watch) : partition.watch(watch);
  }
  // The list is circular, so both neighbors of a sole watch are its head.
  const auto linked = PartitionWatches::s_iterator_to(watch);
  return std::prev(linked) != std::next(linked);
}

FetchProgress progress_of(const PartitionView& view, const FetchWait& wait) {
  if (!view.serves || wait.fetch_offset < view.log_start_offset) return {.answer_now = true};
  const storage::LogPosition& limit = view.limit;
  if (wait.fetch_offset >= limit.offset || wait.start.segment_base > limit.segment_base) return {};
  if (wait.start.segment_base < limit.segment_base) return {.answer_now = true, .segment_ended = true};
  const uint64_t between = limit.position - std::min(limit.position, wait.start.position);
  return {.bytes = std::min<uint64_t>(between, static_cast<uint64_t>(std::max(wait.max_bytes, 0)))};
}

}  // namespace pelton::broker
