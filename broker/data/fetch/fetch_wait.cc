#include "broker/data/fetch/fetch_wait.h"

#include <algorithm>
#include <functional>

#include <boost/container_hash/hash.hpp>

#include "broker/data/fetch/fetch_subscription.h"
#include "broker/replica/partition/partition.h"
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

FetchProgress progress_of(const FetchWait& wait) {
  if (wait.subscription->is_local() && !wait.subscription->is_current()) wait.subscription->renew();
  if (!wait.subscription->has_view_since(wait.version)) return {};
  const PartitionView& view = wait.subscription->view();
  if (!view.serves || wait.fetch_offset < view.log_start_offset) return {.answer_now = true};
  const storage::LogPosition& limit = view.limit;
  if (wait.fetch_offset >= limit.offset || wait.start.segment_base > limit.segment_base) return {};
  if (wait.start.segment_base < limit.segment_base) return {.answer_now = true, .segment_ended = true};
  const uint64_t between = limit.position - std::min(limit.position, wait.start.position);
  return {.bytes = std::min<uint64_t>(between, static_cast<uint64_t>(std::max(wait.max_bytes, 0)))};
}

}  // namespace pelton::broker
