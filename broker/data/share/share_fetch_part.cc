#include "broker/data/share/share_fetch_part.h"

#include <algorithm>
#include <bit>
#include <functional>
#include <string_view>
#include <utility>

#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/partition_set.h"
#include "storage/segment/read_windows.h"

namespace pelton::broker::share {

using proto::ErrorCode;

namespace {

Wait wait_of(WaitCause cause, const ShareSlot& slot) {
  return {.cause = cause, .partition = {slot.id.topic_id, slot.id.index}};
}

}  // namespace

ShareFetchPart::ShareFetchPart(DelayedShareFetch& fetch, ShardId shard)
    : fetch_(fetch),
      shard_(shard),
      owner_(fetch.home_.all()[shard]),
      visit_(Message::bind<&ShareFetchPart::on_visit>(this)) {}

void ShareFetchPart::add(ShareSlot& slot) {
  slot.part = this;
  (last_ != nullptr ? last_->next : first_) = &slot;
  last_ = &slot;
  has_new_slots_ = has_new_slots_ || slot.is_new;
}

void ShareFetchPart::make_all_due() {
  for (ShareSlot* slot = first_; slot != nullptr; slot = slot->next) make_due(*slot);
}

void ShareFetchPart::visit(Shard& from) {
  due_ = false;
  if (from.id() == shard_) return on_visit(from);
  ++from.context<BrokerShard>().counters.requests_hopped;
  from.send(shard_, visit_);
}

void ShareFetchPart::on_visit(Shard&) {
  reading_ = first_;
  read_slots();
}

void ShareFetchPart::read_slots() {
  Shard& at = owner_.here().shard;
  if (fetch_.waits_.current().cause == WaitCause::kDisk)
    fetch_.waits_.begin({WaitCause::kShard, shard_}, at.loop().recent_ns());
  {
    // The origin shard already measures the handler, which includes the first visit of its own part.
    static const std::shared_ptr<const TimeMeter> kUnmetered;
    const bool in_handler = at.id() == fetch_.request_.home() && fetch_.woken_by_ != this;
    const MeteredScope metered(at.io(), in_handler ? kUnmetered : fetch_.request_.time_meter);
    WorkStep step(at.loop().budget());
    for (; reading_ != nullptr; reading_ = reading_->next) {
      if (!reading_->due) continue;
      // A woken fetch takes its records now, or the same records would wake the next waiter too.
      if (fetch_.woken_by_ != this && step.must_yield()) return at.loop().budget().defer(read_rest_);
      const bool finished = (!fetch_.has_room() && !reading_->is_new) || read_slot(*reading_);
      owner_.scan().clear();
      if (!finished) return fetch_.waits_.begin(wait_of(WaitCause::kDisk, *reading_), at.loop().recent_ns());
      if (reading_->error != ErrorCode::kNone) fetch_.must_respond_ = true;
      reading_->due = false;
      // This also ends an offer, so that the next waiter gets the records that are left.
      if (reading_->subscription) reading_->subscription->refresh(owner_.here());
    }
  }
  cold_.reset();
  fetch_.visit(at, fetch_.woken_by_ == this ? nullptr : next);
}

bool ShareFetchPart::read_slot(ShareSlot& slot) {
  BrokerShard& here = owner_.here();
  Partition* partition = here.partitions->find(slot.id.topic_id, slot.id.index);
  if (partition != nullptr && !partition->retired() && partition->log().unopened()) {
    here.partitions->opener().when_open(slot.id.topic_id, slot.id.index, [this] { read_slots(); });
    return false;
  }
  slot.error = check_share_leader(here, partition, slot.id.topic_id);
  // Share consumers retry this error, because they also get it for a partition that is not initialized yet.
  if (slot.error == ErrorCode::kNone && !owner_.admits(fetch_.limits_.group_id, slot.id)) {
    slot.error = ErrorCode::kUnknownServerError;
  }
  if (slot.error != ErrorCode::kNone) return true;
  SharePartition& shared = owner_.find_or_add(fetch_.limits_.group_id, slot.id);
  slot.error = shared.prepare(slot.is_new && !std::exchange(slot.announced, true));
  slot.loaded = shared.is_loaded();
  if (fetch_.min_bytes_ == 0 && shared.is_ready()) fetch_.must_respond_ = true;
  for (int attempt = 0; attempt < kMaxScans && slot.error == ErrorCode::kNone && slot.records == 0; ++attempt) {
    // When the response is certain, it takes whatever there is.
    if (!fetch_.has_room() || !shared.has_records(*partition, fetch_.records_ > 0 ? 1 : fetch_.min_bytes_)) break;
    fetch_.scanned_ = true;
    if (!acquire(slot, *partition, shared, attempt)) return false;
    if (owner_.scan().batches().empty()) break;
  }
  if (shared.waits_for_store()) fetch_.wait_for_records_ = wait_of(WaitCause::kObjectStore, slot);
  return true;
}

bool ShareFetchPart::acquire(ShareSlot& slot, Partition& partition, SharePartition& shared, int attempt) {
  BrokerShard& here = owner_.here();
  const DelayedShareFetch::Limits& limits = fetch_.limits_;
  AcquireRequest request = limits.acquire;
  request.max_records -= fetch_.records_;
  BatchScan::Bounds bounds = shared.scan_bounds(partition, request.max_records << (4 * attempt));
  bounds.max_bytes = static_cast<uint32_t>(static_cast<uint64_t>(std::max(limits.max_bytes, 0)) - fetch_.bytes_);
  bounds.first_batch_whole = fetch_.bytes_ == 0;
  bounds.needed = bounds.first_batch_whole && !limits.behind_others;
  BatchScan& scan = owner_.scan();
  RemoteResult<ErrorCode> outcome;
  auto resume = [](void* self) { static_cast<ShareFetchPart*>(self)->read_slots(); };
  auto lookup = [&] {
    const bool remote = owner_.remote() != nullptr && is_only_remote(partition.log(), bounds.first_offset);
    // A group is one reader of the remote cache. The top bit sets it apart from the ids of connections.
    if (remote) bounds.reader = std::hash<std::string_view>{}(shared.key().group_id) | (uint64_t{1} << 63);
    outcome = remote ? scan.run_remote(*here.storage.files, *owner_.remote(), partition, bounds)
                     : scan.run(*here.storage.files, partition.log(), bounds);
  };
  if (!storage::run_lookup(here.storage, cold_, this, resume, lookup)) return false;
  if (!outcome) {
    if (outcome.error()->error == ErrorCode::kKafkaStorageError) slot.error = ErrorCode::kKafkaStorageError;
    shared.wait_for_store(std::move(outcome.error()));
    return true;
  }
  if (*outcome != ErrorCode::kNone) {
    if (scan.disk_error().code != 0 && storage::says_disk_failed(scan.disk_error()))
      partition.on_read_failed(scan.disk_error());
    const bool is_unreadable = *outcome == ErrorCode::kKafkaStorageError;
    slot.error = is_unreadable ? partition.explain_failed_read(bounds.first_offset) : *outcome;
    return true;
  }
  slot.records = shared.acquire(scan, bounds, request, slot.acquired);
  if (slot.records == 0) return true;
  slot.slice = scan.take_slice(slot.acquired.front().first_offset, slot.acquired.back().last_offset);
  shared.note_sent(slot.slice, slot.acquired.back().last_offset);
  partition.watch_for_repeats(std::bit_cast<uint64_t>(&shared), slot.acquired.front().first_offset, slot.slice,
                              here.shard.loop().now_ns());
  fetch_.records_ += slot.records;
  fetch_.bytes_ += slot.slice.length;
  const bool is_small_and_local = fetch_.bytes_ <= kSmallRange && slot.slice.pin;
  if (is_small_and_local && !limits.behind_others && owner_.send_options().path == SendPath::kAuto)
    here.storage.windows->copy(slot.slice);
  return true;
}

}  // namespace pelton::broker::share
