#include "broker/data/fetch/replica_reads.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "broker/replica/isr/isr_shard.h"
#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/replica.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {

using proto::ErrorCode;

// Any replica serves the repair of another one, which checks the batches against its own leader epochs. The reader gets
// gap markers for what this log lacks, even while this replica waits too, so two replicas never wait for each other.
// Until the first attempt has ended, a damaged range may still turn out to be smaller.
static ErrorCode check_repair_read(Partition& partition, int64_t offset) {
  const std::optional<storage::OffsetRange> bad = partition.log().findings().damage_from(offset);
  const bool may_change = partition.replica()->condition().gaps().state() == GapSearch::State::kSearching;
  return bad && offset >= bad->begin && may_change ? ErrorCode::kKafkaStorageError : ErrorCode::kNone;
}

ErrorCode check_reader(const BrokerShard& here, Partition& partition, const FetchSlot& slot,
                       const FetchLimits& limits) {
  if (limits.follower < 0 && limits.reads_to == ReadsTo::kLogEnd) {
    return check_repair_read(partition, slot.fetch_offset);
  }
  if (partition.replica()->recovering()) return ErrorCode::kNotLeaderOrFollower;
  const bool for_leader = supplies_leader(partition, limits.follower);
  if (!serves_reads(partition, limits.leader_only && !for_leader)) return ErrorCode::kNotLeaderOrFollower;
  if (limits.is_consumer() && partition.is_leader()) return ErrorCode::kNone;  // PartitionRead may let it wait.
  const bool admitted = limits.is_consumer() ? partition.replica()->admit_consumer(
                                                   slot.fetch_offset, limits.reads_to == ReadsTo::kLastStable)
                                             : partition.replica()->admit_reader(slot.fetch_offset, limits.follower);
  if (!admitted) return ErrorCode::kNotLeaderOrFollower;
  if (limits.follower < 0 || for_leader) return ErrorCode::kNone;
  const ErrorCode error = partition.replica()->isr_state()->check_follower(limits.follower, limits.follower_epoch,
                                                                           *here.catalog->brokers());
  return error != ErrorCode::kNone && slot.current_leader_epoch < 0 ? ErrorCode::kNotLeaderOrFollower : error;
}

void note_follower(IsrShard& isr, Partition& partition, const FetchSlot& slot, const FetchLimits& limits) {
  const storage::Log& log = partition.log();
  if (slot.reader_end() < log.local_log_start_offset() || slot.reader_end() > log.written_end().offset) return;
  if (slot.stream.was_reported_since(limits.postponed_ns)) {
    // A late fetch of an abandoned connection may have overwritten that report.
    const auto followers = partition.replica()->isr_state()->followers();
    const auto known = std::ranges::find(followers, limits.follower, &FollowerState::id);
    if (known != followers.end() && known->end_offset == slot.reader_end()) return;
  }
  isr.on_fetch(partition, {.id = limits.follower,
                           .broker_epoch = limits.follower_epoch,
                           .end_offset = slot.reader_end(),
                           .log_start_offset = slot.follower_log_start,
                           .sent_offset = slot.fetch_offset,
                           .connection = limits.reader,
                           .continues_stream = slot.stream.continues()});
}

// An empty follower goes back to the start of the batch by itself.
bool ends_inside_batch(const FetchSlot& slot, const storage::FileSlice& slice) {
  const bool has_records =
      slot.last_fetched_epoch >= 0 && slot.follower_log_start >= 0 && slot.follower_log_start < slot.fetch_offset;
  return has_records && slice.length > 0 && slice.first_batch_offset >= 0 &&
         slice.first_batch_offset < slot.fetch_offset;
}

void apply_throttle(const BrokerShard& here, const IsrShard& isr, const Partition& partition, int32_t follower,
                    ReadResult& result) {
  using enum ReadResult::Throttle;
  if (!partition.replica()->leader_throttled() || partition.replica()->isr_state()->maybe_in_isr(follower)) return;
  const TopicInfo* topic = here.catalog->find(partition.topic_id());
  const PartitionInfo* info = topic != nullptr ? topic->partition(partition.id().partition) : nullptr;
  const ThrottlePriority priority = info != nullptr ? throttle_priority(*info, follower) : ThrottlePriority::kAdding;
  result.throttle = priority == ThrottlePriority::kExempt ? kCounted : kLimited;
  if (result.throttle == kLimited && isr.throttle().delay_ns(priority) > 0) result.throttle = kHeld;
}

// An offset that the session has already reported is no news, even if the follower could not adopt it.
bool has_news_for_follower(int64_t high_watermark, int64_t log_start_offset, const FetchSlot& slot) {
  if (slot.told_log_start_offset >= 0 && log_start_offset > slot.told_log_start_offset) return true;
  const int64_t usable = std::min(high_watermark, slot.fetch_offset);
  return usable > std::max(slot.follower_high_watermark, slot.told_high_watermark);
}

int32_t preferred_read_replica(const BrokerShard& here, const Partition& partition, const FetchSlot& slot,
                               const FetchLimits& limits) {
  const std::string_view rack = limits.rack;
  auto in_rack = [&](int32_t id) {
    const BrokerInfo* broker = here.catalog->find_broker(id);
    return broker != nullptr && !broker->fenced && broker->rack == rack && broker->listener(limits.listener) != nullptr;
  };
  if (rack.empty() || !partition.is_leader() || in_rack(here.config.node_id)) return -1;
  const IsrState& state = *partition.replica()->isr_state();
  FollowerFetch best;
  for (const FollowerFetch& follower : state.followers()) {
    const bool holds_offset =
        follower.log_start_offset <= slot.fetch_offset && slot.fetch_offset <= follower.end_offset;
    if (holds_offset && follower.end_offset > best.end_offset && state.in_isr(follower.id) && in_rack(follower.id)) {
      best = follower;
    }
  }
  return best.id;
}

bool may_redirect(const BrokerShard& here, const FetchSlot& slot, std::string_view rack) {
  const TopicInfo* topic = rack.empty() ? nullptr : here.catalog->find(slot.topic_id);
  const PartitionInfo* info = topic != nullptr ? topic->partition(slot.index) : nullptr;
  if (info == nullptr || info->leader != here.config.node_id) return false;
  const auto in_rack = [&](int32_t id) {
    const BrokerInfo* broker = here.catalog->find_broker(id);
    return broker != nullptr && broker->rack == rack;
  };
  return !in_rack(info->leader) && std::ranges::any_of(info->isr, in_rack);
}

}  // namespace pelton::broker
