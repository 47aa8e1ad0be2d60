#include "broker/data/fetch/subscribed_reads.h"

#include <algorithm>
#include <utility>

#include "broker/data/fetch/partition_read.h"
#include "broker/data/fetch/replica_reads.h"
#include "broker/replica/partition/replica.h"

namespace pelton::broker {
namespace {

// Clients and followers ask for this much of a partition by default.
constexpr int32_t kMaxSharedBytes = 1 << 20;

// A read by any of the subscription's readers.
struct SampleRead {
  SampleRead(BrokerShard& here, const FetchShard& fetches, const PartitionReader& reader, int64_t offset)
      : limits{.max_bytes = kMaxSharedBytes,
               .reads_to = reader.reads_to,
               .leader_only = reader.leader_only,
               .follower = reader.follower,
               .follower_epoch = reader.follower_epoch},
        attempt(here, fetches, limits, slot) {
    slot.topic_id = reader.topic_id;
    slot.index = reader.index;
    slot.max_bytes = kMaxSharedBytes;
    slot.fetch_offset = offset;
    slot.current_leader_epoch = reader.current_leader_epoch;
    slot.last_fetched_epoch = reader.last_fetched_epoch;
  }

  bool passes_checks() {
    Partition* partition = attempt.find();
    return partition != nullptr && !partition->log().unopened() && attempt.prepare(/*first_read=*/false);
  }

  const FetchLimits limits;
  FetchSlot slot;
  PartitionRead attempt;
};

// Returns whether a read's effects on a replicated partition are limited to what the view can show.
bool add_replica_state(const Partition& partition, const PartitionReader& reader, PartitionView& view) {
  if (!partition.replica()->position_known()) return false;
  if (reader.follower < 0) return true;
  const IsrState* state = partition.is_leader() ? partition.replica()->isr_state() : nullptr;
  if (state == nullptr || !state->in_isr(reader.follower)) return false;
  const auto follower = std::ranges::find(state->followers(), reader.follower, &FollowerState::id);
  if (follower == state->followers().end() || follower->broker_epoch != reader.follower_epoch) return false;
  view.tracks_follower = true;
  view.follower_end = follower->end_offset;
  view.follower_log_start = follower->log_start_offset;
  return true;
}

bool owner_would_learn_nothing(const BrokerShard& here, const FetchLimits& limits, const FetchSlot& slot) {
  const PartitionView& view = slot.subscription->view();
  if (!view.plain || may_redirect(here, slot, limits.rack)) return false;
  return !view.tracks_follower ||
         (view.follower_end == slot.reader_end() && view.follower_log_start == slot.follower_log_start);
}

}  // namespace

PartitionView take_view(BrokerShard& here, const FetchShard& fetches, Partition* partition,
                        const PartitionReader& reader) {
  if (partition == nullptr || partition->retired() || partition->log().failed() || here.stopping) return {};
  const bool new_epoch = reader.current_leader_epoch >= 0 && reader.current_leader_epoch != partition->leader_epoch();
  if (new_epoch || !serves_reads(*partition, reader.leader_only)) return {};
  PartitionView view{.serves = true,
                     .limit = read_limit(*partition, reader.reads_to),
                     .high_watermark = partition->high_watermark().offset,
                     .last_stable_offset = partition->last_stable().offset,
                     .log_start_offset = partition->log().log_start_offset()};
  if (reader.follower < 0 && reader.reads_to == ReadsTo::kLogEnd) return view;  // The reader is a repair.
  view.plain = (!partition->is_replicated() || add_replica_state(*partition, reader, view)) &&
               SampleRead(here, fetches, reader, view.limit.offset).passes_checks();
  return view;
}

SharedLookup look_up_shared(BrokerShard& here, const FetchShard& fetches, const PartitionReader& reader,
                            int64_t offset) {
  SampleRead read(here, fetches, reader, offset);
  if (!read.passes_checks() || !read.attempt.read_to_limit_at_once()) return {};
  if (!read.slot.aborted.empty() || !read.slot.slice.is_shareable()) return {};
  return {.offset = offset, .idle_offset = read.slot.idle_offset, .slice = std::move(read.slot.slice)};
}

void subscribe(FetchSubscriptions& subscriptions, const FetchLimits& limits, FetchSlot& slot) {
  if (slot.subscription) return;
  slot.subscription = subscriptions.find_or_add(reader_of(slot, limits), subscriptions, slot.shard);
  if (!slot.subscription->is_local()) slot.subscription->renew();
}

bool is_idle_in_view(const BrokerShard& here, const FetchLimits& limits, const FetchSlot& slot) {
  const PartitionView& view = slot.subscription->view();
  // A read_committed consumer may have started above the last stable offset.
  const bool at_end =
      slot.reader_end() >= view.limit.offset && slot.reader_end() <= std::max(view.limit.offset, view.high_watermark);
  return at_end && slot.diverging.leader_epoch < 0 && slot.high_watermark == view.high_watermark &&
         slot.log_start_offset == view.log_start_offset && owner_would_learn_nothing(here, limits, slot);
}

bool read_from_view(const BrokerShard& here, const FetchLimits& limits, FetchSlot& slot) {
  if (slot.stream.paused() || !owner_would_learn_nothing(here, limits, slot)) return false;
  const PartitionView& view = slot.subscription->view();
  if (slot.fetch_offset == view.limit.offset) {
    slot.subscription->note_reader_at_limit();
    slot.clear_results();
    slot.start = view.limit;
  } else {
    // A response that waits behind others must not pin read windows.
    const int32_t max_bytes = limits.behind_others ? 0 : std::min(slot.max_bytes, limits.max_bytes);
    const SharedLookup* lookup = slot.subscription->use_lookup(slot.fetch_offset, max_bytes);
    if (lookup == nullptr) return false;
    slot.clear_results();
    slot.slice = lookup->slice.share();
    slot.start = {slot.fetch_offset, slot.slice.segment_base, slot.slice.position};
    slot.idle_offset = lookup->idle_offset;
    slot.next_offset = view.limit.offset;
    slot.has_unread = true;
  }
  slot.high_watermark = view.high_watermark;
  slot.last_stable_offset = view.last_stable_offset;
  slot.log_start_offset = view.log_start_offset;
  slot.has_news = view.tracks_follower && has_news_for_follower(view.high_watermark, view.log_start_offset, slot);
  return true;
}

}  // namespace pelton::broker
