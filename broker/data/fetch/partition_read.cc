#include "broker/data/fetch/partition_read.h"

#include <algorithm>
#include <utility>

#include "broker/core/common/leader_epoch.h"
#include "broker/data/fetch/replica_reads.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/remote_cache/remote_reader.h"
#include "reactor/base/event_log.h"
#include "storage/format/placeholders.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/core/log_reader.h"
#include "storage/log/core/segment_list.h"
#include "storage/segment/read_windows.h"
#include "storage/segment/whole_batches.h"

namespace pelton::broker {

using proto::ErrorCode;

namespace {

constinit EventKind gap_sent_event{
    "gap_sent", "A follower gets a gap in place of missing records. Apache Kafka would not report it"};

void log_sent_gap(const Partition& partition, int32_t follower, const storage::FileSlice& slice) {
  if (slice.pin || !slice.copy || slice.length < proto::kBatchHeaderSize) return;
  const proto::BatchView first(Bytes(slice.copy.get(), slice.length));
  if (!storage::is_gap_marker(first) || !gap_sent_event.admit()) return;
  gap_sent_event.log({{"topic", partition.id().topic},
                      {"partition", partition.id().partition},
                      {"follower", follower},
                      {"first_offset", first.base_offset()}});
}

// Returns a generous guess at the bytes from `offset` to the end of its segment, without the index. A guess that is too
// high costs a further round of the hand-out, and one that is too low loads bytes that the response has no room for.
uint64_t estimate_slice(storage::Log& log, int64_t offset) {
  constexpr double kSkewOfRecordSizes = 4;
  if (offset < log.local_log_start_offset()) return UINT64_MAX;
  const storage::SegmentList& segments = log.reader().segments();
  const size_t index = segments.index_of(offset);
  const int64_t end = segments.end_of(index, log.written_end().offset);
  const int64_t offsets = std::max<int64_t>(end - segments[index].base_offset(), 1);
  const double unread = static_cast<double>(end - offset) / static_cast<double>(offsets);
  return static_cast<uint64_t>(std::clamp(kSkewOfRecordSizes * unread, 0.0, 1.0) *
                               static_cast<double>(segments[index].written()));
}

// A fetch that waits at this position reads again at once if the partition has records for it.
storage::LogPosition no_place(const FetchSlot& slot) { return {.offset = slot.fetch_offset, .segment_base = -1}; }

// The slice has no place in a segment, and waiting for min_bytes would not make it longer.
void respond_with_placeholders(FetchSlot& slot, storage::FileSlice slice) {
  slot.slice = std::move(slice);
  slot.start = no_place(slot);
  slot.has_news = true;
}

}  // namespace

PartitionRead::PartitionRead(BrokerShard& here, const FetchShard& owner, const FetchLimits& limits, FetchSlot& slot)
    : here_(here), owner_(owner), limits_(limits), slot_(slot) {
  slot.clear_results();
}

Partition* PartitionRead::find() {
  partition_ = here_.partitions->find(slot_.topic_id, slot_.index);
  set_error(check_role());
  return slot_.error == ErrorCode::kNone ? partition_ : nullptr;
}

bool PartitionRead::prepare(bool first_read) {
  first_read_ = first_read;
  if (log().failed()) {
    slot_.error = ErrorCode::kKafkaStorageError;
    return false;
  }
  bool reads = check_divergence();
  if (slot_.error != ErrorCode::kNone) return false;
  if (reads && partition_->is_replicated()) reads = apply_cluster_rules(first_read);
  take_offsets();
  return reads && !limits_.only_acknowledges;
}

// The limit and the offsets are taken together, so a response has no record above its high watermark.
void PartitionRead::take_offsets() {
  limit_ = &read_limit(*partition_, limits_.reads_to);
  slot_.has_unread = slot_.fetch_offset < limit_->offset;
  slot_.high_watermark = partition_->high_watermark().offset;
  slot_.last_stable_offset = partition_->last_stable().offset;
  slot_.log_start_offset = log().log_start_offset();
}

void PartitionRead::read_cached(uint64_t bytes_before) {
  if (!begin_read()) return;
  const bool has_news = slot_.has_news;
  if (!storage::try_lookup(*here_.storage.files, [&] { read_records(bytes_before); })) return mark_cold(has_news);
  end_read();
}

bool PartitionRead::load(std::unique_ptr<storage::ColdRead>& cold, void* waiter, void (*resume)(void*)) {
  if (!begin_read()) return true;
  const auto lookup = [this] { read_records(slot_.granted_after.value_or(0)); };
  if (!storage::run_lookup(here_.storage, cold, waiter, resume, lookup)) return false;
  end_read();
  return true;
}

bool PartitionRead::begin_read() {
  if (owner_.remote != nullptr && limits_.follower < 0 && log().log_start_offset() < log().local_log_start_offset()) {
    owner_.remote->note_fetch_offset(*partition_, limits_.reader, slot_.fetch_offset);
  }
  // Most partitions of a large session have nothing new.
  const storage::LogPosition& end = log().written_end();
  if (slot_.fetch_offset != end.offset) return true;
  slot_.start = end;
  return false;
}

void PartitionRead::end_read() {
  if (slot_.slice.length > 0 && limits_.follower < 0 && slot_.start.segment_base >= 0) count_records();
  if (limits_.follower >= 0) log_sent_gap(*partition_, limits_.follower, slot_.slice);
  watch_for_damage();
}

// The lookup was given up, so only the results of prepare() count. They are the response if the slot gets no share.
void PartitionRead::mark_cold(bool has_news) {
  static_cast<ReadResult&>(slot_) = {
      .throttle = slot_.throttle, .has_news = has_news, .idle_offset = slot_.idle_offset, .start = no_place(slot_)};
  take_offsets();
  // Even without room, the first slot gets a batch.
  const uint64_t expected = std::min<uint64_t>(estimate_slice(log(), slot_.fetch_offset), max_bytes_after(0));
  slot_.cold_bytes = static_cast<uint32_t>(std::max<uint64_t>(expected, 1));
}

bool PartitionRead::read_to_limit_at_once() {
  if (slot_.fetch_offset < log().local_log_start_offset()) return false;
  if (!storage::try_lookup(*here_.storage.files, [this] { read_records(0); })) return false;
  return slot_.slice.length > 0 && !slot_.is_urgent() && reaches_limit();
}

void PartitionRead::watch_for_damage() {
  if (slot_.error == ErrorCode::kKafkaStorageError) {
    if (!limits_.is_consumer()) return partition_->suspect_damage({slot_.fetch_offset});
    slot_.error = partition_->explain_failed_read(slot_.fetch_offset);
  }
  // A fetch that has waited for more bytes reads the same offset again.
  if (!first_read_ || slot_.slice.length == 0) return;
  partition_->watch_for_repeats(limits_.reader, slot_.fetch_offset, slot_.slice, here_.shard.loop().now_ns());
}

void PartitionRead::set_error(ErrorCode error) {
  slot_.error = error;
  slot_.high_watermark = slot_.last_stable_offset = slot_.log_start_offset = -1;
}

ErrorCode PartitionRead::check_role() const {
  if (partition_ == nullptr) {
    bool elsewhere = here_.config.cluster.has_other_brokers() && here_.catalog->find(slot_.topic_id) != nullptr;
    return elsewhere ? ErrorCode::kNotLeaderOrFollower : ErrorCode::kUnknownTopicOrPartition;
  }
  if (partition_->retired()) return ErrorCode::kNotLeaderOrFollower;
  ErrorCode error = check_leader_epoch(slot_.current_leader_epoch, partition_->leader_epoch());
  if (error != ErrorCode::kNone || !partition_->is_replicated()) return error;
  return check_reader(here_, *partition_, slot_, limits_);
}

bool PartitionRead::check_divergence() {
  if (slot_.last_fetched_epoch < 0) return true;
  storage::EpochEnd end = log().end_of_epoch(slot_.last_fetched_epoch);
  if (end.leader_epoch < 0 || slot_.fetch_offset < log().log_start_offset()) {
    slot_.error = ErrorCode::kOffsetOutOfRange;
  } else if (end.leader_epoch < slot_.last_fetched_epoch || end.end_offset < slot_.reader_end()) {
    slot_.diverging = end;
  }
  const bool may_count = first_read_ && limits_.follower >= 0 && slot_.error == ErrorCode::kNone;
  if (may_count && partition_->is_replicated() && partition_->is_leader()) {
    slot_.diverging = partition_->replica()->isr_state()->settle_divergence(
        limits_.follower, {.follower = {slot_.last_fetched_epoch, slot_.reader_end()}, .leader = slot_.diverging});
  }
  return !slot_.is_urgent();
}

bool PartitionRead::apply_cluster_rules(bool first_read) {
  if (limits_.follower < 0) {
    slot_.preferred_replica = preferred_read_replica(here_, *partition_, slot_, limits_);
    if (slot_.preferred_replica >= 0) return false;
    // The Java consumer repeats a fetch at once after an error, so a leader lets it wait for the repair instead.
    const bool waits = limits_.is_consumer() && !partition_->replica()->admit_consumer(
                                                    slot_.fetch_offset, limits_.reads_to == ReadsTo::kLastStable);
    if (waits) slot_.throttle = FetchSlot::Throttle::kHeld;
    return !waits;
  }
  if (slot_.stream.paused()) slot_.throttle = FetchSlot::Throttle::kHeld;
  slot_.idle_offset = slot_.fetch_offset < log().producers().idle_offset() ? log().producers().idle_offset() : 0;
  if (!partition_->is_leader()) return true;  // The reader is a leader that recovers.
  if (first_read) note_follower(owner_.isr, *partition_, slot_, limits_);
  slot_.has_news = has_news_for_follower(partition_->high_watermark().offset, log().log_start_offset(), slot_);
  if (!slot_.stream.paused()) apply_throttle(here_, owner_.isr, *partition_, limits_.follower, slot_);
  return true;
}

int64_t PartitionRead::skip_end() const {
  if (!limits_.is_consumer()) return 0;
  return partition_->is_replicated() ? partition_->replica()->next_awaited_offset(slot_.fetch_offset) : INT64_MAX;
}

// The first test avoids a walk over the segments for a consumer that lags.
bool PartitionRead::reaches_limit() const {
  return (limit_->segment_base == slot_.start.segment_base || limit_->position == 0) &&
         log().bytes_between(slot_.start, *limit_) <= slot_.slice.length;
}

int64_t PartitionRead::end_at_batch_boundary() {
  storage::FileSlice& slice = slot_.slice;
  if (slice.segment_base == limit_->segment_base && slice.position + slice.length == limit_->position)
    return limit_->offset;
  const int64_t next = storage::trim_to_whole_batches(*here_.storage.files, slice).value_or(-1);
  return next > slot_.fetch_offset && next <= limit_->offset ? next : -1;  // No CRC covers a base offset.
}

void PartitionRead::count_records() {
  const bool complete = reaches_limit();
  if (complete) slot_.next_offset = limit_->offset;
  partition_->note_read(
      {.reader = limits_.reader, .start = slot_.start, .bytes = slot_.slice.length, .partial = !complete});
}

uint32_t PartitionRead::max_bytes_after(uint64_t bytes_before) const {
  if (slot_.throttle == FetchSlot::Throttle::kHeld) return 0;
  // The response cannot hold more than this, whatever other shards find.
  int64_t limit = limits_.max_bytes;
  if (slot_.throttle == FetchSlot::Throttle::kLimited)
    limit = std::min<int64_t>(limit, here_.config.cluster.leader_throttled_rate);
  const int64_t left = std::min<int64_t>(limit - static_cast<int64_t>(bytes_before), slot_.max_bytes);
  return static_cast<uint32_t>(std::max<int64_t>(left, 0));
}

void PartitionRead::read_records(uint64_t bytes_before) {
  const uint32_t max_bytes = max_bytes_after(bytes_before);
  // A slice keeps its file open. While many files are open, only the first partition gets records, so that the client
  // still makes progress.
  const bool first = bytes_before == 0 && slot_.throttle != FetchSlot::Throttle::kHeld;
  const bool needed = first && !limits_.behind_others;
  // A slot that is loaded may become the first, because those before it can turn out to be empty.
  const bool whole = first || (slot_.granted_after && max_bytes > 0);
  if (owner_.remote != nullptr && is_only_remote(log(), slot_.fetch_offset))
    return read_remote(max_bytes, whole, needed);
  bool follower = limits_.follower >= 0;
  const bool for_repair = !follower && limits_.reads_to == ReadsTo::kLogEnd && partition_->is_replicated();
  if (auto markers = for_repair ? log().mark_lacking(slot_.fetch_offset, max_bytes) : std::nullopt) {
    return respond_with_placeholders(slot_, std::move(*markers));
  }
  auto slice = follower ? log().read_for_follower(slot_.fetch_offset, max_bytes, whole, needed)
               : for_repair
                   ? log().read(slot_.fetch_offset, max_bytes, *limit_, whole, needed)
                   : log().read_for_consumer(slot_.fetch_offset, max_bytes, *limit_, whole, needed, skip_end());
  if (!slice) return set_error(slice.error());
  if (slice->length == 0 && first && !follower && !for_repair) {
    auto placeholders = log().cover_gap_at_end(slot_.fetch_offset, *limit_);
    if (placeholders) return respond_with_placeholders(slot_, std::move(*placeholders));
  }
  if (follower && ends_inside_batch(slot_, *slice)) {
    slot_.diverging = {slot_.last_fetched_epoch, slice->first_batch_offset};
    *slice = {};
  }
  slot_.slice = std::move(*slice);
  if (slot_.stream.active() && slot_.slice.pin) slot_.next_offset = end_at_batch_boundary();
  // A response that waits behind others would pin its read windows, and a large one is sent in several steps.
  if (!limits_.behind_others && !slot_.slice.copy && owner_.send_options.path == SendPath::kAuto) {
    if (bytes_before + slot_.slice.length <= kSmallRange) {
      here_.storage.windows->copy(slot_.slice);
    } else if (bytes_before < UnsentLimit::kBytes) {
      here_.storage.windows->copy_tail(slot_.slice);
    }
  }
  // A wait needs this position, and must not read the disk for it. New records end no wait of a slot that is held, and
  // a response does not wait if its earlier slots have left no room.
  const bool lacks_room = slot_.has_unread && bytes_before > 0 && max_bytes == 0 && slot_.max_bytes > 0;
  if (slot_.slice.length > 0) {
    slot_.start = {slot_.fetch_offset, slot_.slice.segment_base, slot_.slice.position};
  } else if (lacks_room || slot_.throttle == FetchSlot::Throttle::kHeld) {
    slot_.start = no_place(slot_);
  } else {
    slot_.start = log().position_of(slot_.fetch_offset).value_or(log().written_end());
  }
  if (limits_.reads_to != ReadsTo::kLastStable || slot_.slice.length == 0) return;
  auto aborted = log().aborted_transactions(slot_.fetch_offset, slot_.slice);
  if (!aborted) {
    slot_.slice = {};
    return set_error(aborted.error());
  }
  slot_.aborted = std::move(*aborted);
}

void PartitionRead::read_remote(uint32_t max_bytes, bool first_batch_whole, bool needed) {
  slot_.start = no_place(slot_);
  if (limits_.follower >= 0) {
    slot_.error = ErrorCode::kOffsetMovedToTieredStorage;
    return;
  }
  if (slot_.fetch_offset >= limit_->offset || (max_bytes == 0 && !first_batch_whole)) return;
  RemoteResult<RemoteSlice> found =
      owner_.remote->read(*partition_, {.offset = slot_.fetch_offset,
                                        .upper = *limit_,
                                        .max_bytes = max_bytes,
                                        .first_batch_whole = first_batch_whole,
                                        .needed = needed,
                                        .read_committed = limits_.reads_to == ReadsTo::kLastStable,
                                        .for_client = true,
                                        .reader = limits_.reader,
                                        .skip_end = skip_end()});
  if (!found) {
    slot_.remote_wait = std::move(found.error());
    return;
  }
  slot_.slice = std::move(found->slice);
  slot_.aborted = std::move(found->aborted);
  slot_.next_offset = found->next_offset;
  slot_.has_news = slot_.slice.length > 0;  // Waiting for min_bytes would not make the slice longer.
}

}  // namespace pelton::broker
