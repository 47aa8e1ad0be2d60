#include "broker/data/share/share_partition.h"

#include <algorithm>
#include <utility>

#include "broker/data/share/offset_reset.h"
#include "broker/data/share/share_shard.h"
#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/duration.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker::share {

using proto::ErrorCode;

namespace {

constexpr uint64_t kShareIdleNs = 60'000'000'000;
constexpr uint64_t kStateRetryNs = 100'000'000;
constexpr uint64_t kLettersRetryNs = 1'000'000'000;
constexpr uint64_t kConfirmedForNs = 1'000'000'000;
constexpr size_t kMaxLetterRanges = 32;
// Requests can name any group, so this bounds the memory of their loads while the coordinator is unavailable.
constexpr size_t kMaxLoadsInFlight = 1'024;
constexpr uint64_t kLoadDelayNs = 10'000'000;
// A shard that does not take up an offer, for example because it stalls, holds the other waiters back for this long.
constexpr uint64_t kOfferTimeoutNs = 2'000'000;

// Returns the error for clients if the coordinator's error means that the cached state is obsolete.
std::optional<ErrorCode> obsolete_state_error(ErrorCode error) {
  switch (error) {
    case ErrorCode::kFencedLeaderEpoch:
    case ErrorCode::kFencedStateEpoch:
      return ErrorCode::kNotLeaderOrFollower;
    case ErrorCode::kGroupIdNotFound:
    case ErrorCode::kUnknownTopicOrPartition:
      return error;
    case ErrorCode::kInvalidRequest:  // The share partition is not initialized.
      return ErrorCode::kUnknownServerError;
    default:
      return std::nullopt;
  }
}

}  // namespace

ErrorCode check_share_leader(const BrokerShard& here, Partition* partition, Uuid topic_id) {
  if (partition != nullptr && !partition->retired()) return check_leader(partition);
  return here.catalog->find(topic_id) != nullptr ? ErrorCode::kNotLeaderOrFollower
                                                 : ErrorCode::kUnknownTopicOrPartition;
}

SharePartition::SharePartition(ShareShard& shard, ShareKey key)
    : shard_(shard),
      here_(shard.here()),
      key_(std::move(key)),
      used_ns_(now_ns()),
      settle_(TurnEnd::bind<&SharePartition::settle>(this, kPhaseAnswer)),
      timer_(Timer::bind<&SharePartition::on_timer>(this)) {
  for (PartitionWatch* watch : {&watch_, &catalog_watch_}) {
    watch->owner = this;
    watch->moved = [](PartitionWatch& told) { static_cast<SharePartition*>(told.owner)->schedule(); };
  }
  partition_changed_.owner = this;
  partition_changed_.moved = [](PartitionWatch& told) { static_cast<SharePartition*>(told.owner)->end_idle(); };
  partition_changed_.immediate = true;
  sync_.owner = this;
  sync_.done = [](void* self, ErrorCode error) {
    std::exchange(static_cast<SharePartition*>(self)->after_sync_, nullptr)(error);
  };
  start_timer(used_ns_ + kShareIdleNs);
}

DeliveryRules SharePartition::rules() const {
  return {.delivery_count_limit = settings_.delivery_count_limit,
          .max_record_locks = settings_.max_record_locks,
          .allow_renew = settings_.allow_renew,
          .dead_letters = !settings_.dead_letter_topic.empty()};
}

const storage::LogPosition& SharePartition::limit(const Partition& partition) const {
  return settings_.read_committed ? partition.last_stable() : partition.high_watermark();
}

// Adopts the current leader epoch, settings and log start. Returns null unless this broker leads the partition.
Partition* SharePartition::refresh() {
  Partition* partition = here_.partitions->find(key_.topic_id, key_.partition);
  if (partition != nullptr && (partition->retired() || !partition->is_leader())) partition = nullptr;
  const int32_t epoch = partition != nullptr ? partition->leader_epoch() : -1;
  if (std::exchange(leader_epoch_, epoch) != epoch) forget_state(ErrorCode::kNotLeaderOrFollower);
  if (partition == nullptr) return nullptr;
  if (const int64_t offset = here_.catalog->end_offset(); std::exchange(settings_offset_, offset) != offset) {
    settings_ = share_settings(*here_.catalog, key_.group_id);
    if (window_) window_->set_rules(rules());
  }
  if (window_ && !partition->log().failed()) window_->skip_to(partition->log().log_start_offset());
  return partition;
}

void SharePartition::forget_state(ErrorCode error) {
  ++generation_;
  end_idle();
  window_.reset();
  remote_wait_.reset();
  stored_version_ = 0;
  stored_start_ = -1;
  write_failed_ = wants_read_ = false;
  finish_acknowledgements(UINT64_MAX, error);
}

void SharePartition::finish_acknowledgements(uint64_t version, ErrorCode error) {
  while (!pending_.empty() && pending_.front().version <= version) {
    Acknowledged done = std::move(pending_.front().done);
    pending_.pop_front();
    done(error);
  }
}

// ---------------------------------------------------------------- fetches and acknowledgements

ErrorCode SharePartition::prepare(bool new_session) {
  used_ns_ = now_ns();
  refresh();
  if (load_error_ != ErrorCode::kNone) {
    if (!new_session && now_ns() < retry_ns_) return load_error_;
    load_error_ = ErrorCode::kNone;
    retry_ns_ = 0;
  }
  // A group whose members are at work is not empty, so its offsets cannot have been reset. Without this exception, a
  // client that keeps opening sessions would keep pausing the delivery to the others.
  if (!window_ || (new_session && (now_ns() >= confirmed_ns_ + kConfirmedForNs || !window_->has_locks())))
    wants_read_ = true;
  if (wants_read_ || is_dirty()) schedule();
  return ErrorCode::kNone;
}

bool SharePartition::has_records(Partition& partition, uint64_t min_bytes) {
  const std::optional<int64_t> next = is_ready() ? window_->next_offset() : std::nullopt;
  if (!next || waits_for_store()) return false;
  const storage::LogPosition& upper = limit(partition);
  if (*next == upper.offset) undelivered_ = upper;
  if (*next >= upper.offset) return false;
  if (*next == empty_offset_ && upper.offset == empty_limit_.offset && upper.position == empty_limit_.position)
    return false;
  // Offsets in a gap of this replica must not be archived while another replica may still have them.
  if (partition.is_replicated() && !partition.replica()->admit_consumer(*next, settings_.read_committed)) return false;
  // The size is known only for new records in the newest segment. All others count as enough.
  if (min_bytes <= 1 || *next != undelivered_.offset || undelivered_.segment_base != upper.segment_base) return true;
  return upper.position - undelivered_.position >= min_bytes;
}

BatchScan::Bounds SharePartition::scan_bounds(Partition& partition, int64_t max_records) {
  return {.first_offset = *window_->next_offset(),
          .last_offset = window_->last_wanted(max_records),
          .upper = limit(partition),
          .marks_aborted = settings_.read_committed};
}

int64_t SharePartition::acquire(const BatchScan& scan, const BatchScan::Bounds& bounds, AcquireRequest request,
                                std::vector<AcquiredRange>& out) {
  if (scan.batches().empty() && bounds.needed) {
    empty_offset_ = bounds.first_offset;
    empty_limit_ = bounds.upper;
  }
  request.expires_ns = now_ns() + ns_of_ms(settings_.lock_duration_ms);
  const int64_t count = window_->acquire(scan.batches(), request, out);
  start_timer(window_->next_expiry_ns());
  if (is_dirty()) schedule();
  return count;
}

void SharePartition::note_sent(const storage::FileSlice& slice, int64_t last_offset) {
  if (last_offset + 1 == window_->end_offset())
    undelivered_ = {last_offset + 1, slice.segment_base, slice.position + slice.length};
}

void SharePartition::wait(ShareWaiter& waiter) {
  waiter.min_bytes == 0 ? waiters_.push_front(waiter) : waiters_.push_back(waiter);
  schedule();
}

void SharePartition::end_offer(const ShareWaiter& waiter) {
  if (offered_to_ != &waiter) return;
  here_.shard.loop().timers().cancel(offer_timer_);
  on_offer_timeout();
}

void SharePartition::on_offer_timeout() {
  offered_to_ = nullptr;
  schedule();
}

bool SharePartition::is_idle(Partition* partition) {
  return partition != nullptr && !partition->log().offline() && !here_.stopping && load_error_ == ErrorCode::kNone &&
         is_ready() && !waits_for_store() && !partition->log().findings().needs_repair() && !has_records(*partition, 1);
}

bool SharePartition::watch_if_idle(PartitionWatch& watch) {
  Partition* partition = refresh();
  if (!is_idle(partition)) return false;
  if (!watch.is_linked()) idle_watches_.push_back(watch);
  if (!partition_changed_.is_linked()) partition->watch(partition_changed_);
  return true;
}

void SharePartition::end_idle() { here_.partitions->watch_turns().tell_immediate(idle_watches_); }

// Records may have become available again, or the window may have room for more.
void SharePartition::after_release() {
  schedule();
  if (!idle_watches_.empty() && !is_idle(here_.partitions->find(key_.topic_id, key_.partition))) end_idle();
}

std::optional<ErrorCode> SharePartition::acknowledge(LockOwner owner, std::span<const Acknowledgement> acknowledgements,
                                                     Acknowledged done) {
  used_ns_ = now_ns();
  refresh();
  schedule();
  if (!window_) return ErrorCode::kInvalidRecordState;
  const ErrorCode error =
      window_->acknowledge(owner, acknowledgements, now_ns() + ns_of_ms(settings_.lock_duration_ms));
  after_release();
  // A repeated acknowledgement may change nothing because the first is applied but not stored, so it waits too.
  if (error != ErrorCode::kNone || !is_dirty()) return error;
  pending_.push_back({window_->version(), std::move(done)});
  return std::nullopt;
}

void SharePartition::undo(LockOwner owner, std::span<const AcquiredRange> ranges) {
  if (!window_) return;
  for (const AcquiredRange& range : ranges) window_->undo(owner, range);
  after_release();
}

void SharePartition::release_all(LockOwner owner) {
  // The end of every session visits all partitions of its group, and most of them have no lock.
  if (!window_ || !window_->has_locks() || refresh() == nullptr || !window_) return;
  window_->release_all(owner);
  after_release();
}

// ---------------------------------------------------------------- the end of an iteration, and the timer

void SharePartition::settle() {
  Partition* partition = refresh();
  if (!call_in_flight_) lookup_.reset();
  if (!idle_watches_.empty() && !is_idle(partition)) end_idle();
  wake_waiters(partition);
  if (partition == nullptr) return;
  if (!waiters_.empty() && !watch_.is_linked()) partition->watch(watch_);
  // The settings of the group can make records available.
  if (!waiters_.empty() && !catalog_watch_.is_linked()) shard_.watch_catalog(catalog_watch_);
  if (!call_in_flight_) start_call(*partition);
  if (!window_) return;
  send_dead_letters();
  start_timer(window_->next_expiry_ns());
}

// A woken fetch acquires before the next is considered, so only as many are woken as there are records for.
void SharePartition::wake_waiters(Partition* partition) {
  const bool ends_all =
      partition == nullptr || partition->log().failed() || here_.stopping || load_error_ != ErrorCode::kNone;
  constexpr size_t kWakeCost = 8;
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  for (auto at = waiters_.begin(); at != waiters_.end();) {
    ShareWaiter& waiter = *at++;
    if (!ends_all && !(waiter.min_bytes == 0 && is_ready())) {
      if (offered_to_ != nullptr || !has_records(*partition, 1)) return;
      if (!has_records(*partition, waiter.min_bytes)) continue;
    }
    if (step.must_yield(kWakeCost)) return budget.defer(wake_rest_);
    waiter.unlink();
    if (!waiter.wake()) continue;
    offered_to_ = &waiter;
    here_.start_timer(offer_timer_, kOfferTimeoutNs);
  }
}

void SharePartition::start_timer(uint64_t deadline_ns) {
  if (deadline_ns == DeliveryWindow::kNever || (timer_.active() && timer_.deadline_ns() <= deadline_ns)) return;
  here_.shard.loop().timers().start(timer_, deadline_ns);
}

// Dead letters are retried even without members, because nothing else would resume them.
bool SharePartition::has_unfinished_work() const {
  return window_ && (window_->has_locks() || !window_->archiving(UINT64_MAX, 1).empty());
}

void SharePartition::on_timer() {
  refresh();
  if (!window_ && waiters_.empty() && !call_in_flight_ && letters_in_flight_ == 0) return shard_.drop(*this);
  const uint64_t version = window_ ? window_->version() : 0;
  if (window_) window_->expire(now_ns());
  if (!waiters_.empty() || !pending_.empty() || (window_ && window_->version() != version)) used_ns_ = now_ns();
  if (now_ns() < used_ns_ + kShareIdleNs) {
    start_timer(used_ns_ + kShareIdleNs);
  } else if (call_in_flight_ || letters_in_flight_ > 0 || has_unfinished_work()) {
    // Nothing else would stop the retries of dead letters after their group has been deleted.
    if (window_ && !call_in_flight_ && now_ns() >= confirmed_ns_ + kShareIdleNs) wants_read_ = true;
    start_timer(now_ns() + kShareIdleNs);
  } else {
    // This also ends the retries of a write. Its changes were not confirmed to any member.
    return shard_.drop(*this);
  }
  after_release();
}

// ---------------------------------------------------------------- the share coordinator

void SharePartition::start_call(Partition& partition) {
  if (!window_ && !waiters_.empty() && load_error_ == ErrorCode::kNone) wants_read_ = true;
  if (!wants_read_ && !is_dirty()) return;
  if (pending_.empty()) {
    if (here_.stopping) return;
    if (now_ns() < retry_ns_) return start_timer(retry_ns_);
  }
  const bool loads = !window_;
  if (loads && shard_.loads_in_flight() >= kMaxLoadsInFlight) return start_timer(now_ns() + kLoadDelayNs);
  if (loads) ++shard_.loads_in_flight();
  StateCall call{.operation = wants_read_ ? StateOperation::kRead : StateOperation::kWrite, .key = key_, .state = {}};
  if (!wants_read_) call.state = window_->changes_after(stored_version_);
  // Apache Kafka shows no offset for a partition that has never had a record. An unknown count has that effect.
  if (stored_start_ < 0 && partition.high_watermark().offset == 0) call.state.delivery_complete_count = -1;
  call.state.state_epoch = state_epoch_;
  call.state.leader_epoch = leader_epoch_;
  auto done = [this, loads, generation = generation_, reads = wants_read_, version = window_ ? window_->version() : 0,
               start = call.state.start_offset](StateResult result) {
    call_in_flight_ = false;
    if (loads) --shard_.loads_in_flight();
    if (result.error == ErrorCode::kNone) confirmed_ns_ = now_ns();
    schedule();
    // A write that is committed stays valid for the next leader, so its acknowledgements are confirmed first.
    if (!reads && generation == generation_) return on_written(result, version, start);
    refresh();
    if (generation == generation_) on_read(std::move(result));
  };
  call_in_flight_ = true;
  sync_.offset = wants_read_ ? 0 : offset_to_sync(partition);
  if (sync_.offset == 0) return shard_.channel().call(std::move(call), std::move(done));
  after_sync_ = [this, write = std::move(call), written = std::move(done)](ErrorCode error) mutable {
    if (error != ErrorCode::kNone) return written({ErrorCode::kCoordinatorNotAvailable});
    shard_.channel().call(std::move(write), std::move(written));
  };
  partition.wait_synced(sync_);
}

// The stored state must not outlive its records. After a power loss, new records would get their offsets and count as
// finished. Returns 0 if the records are durable, or if other replicas protect them.
int64_t SharePartition::offset_to_sync(Partition& partition) const {
  const int64_t end = std::min(window_->end_offset(), partition.high_watermark().offset);
  if (end <= partition.log().durable_end().offset) return 0;
  const TopicInfo* topic = here_.catalog->find(key_.topic_id);
  const PartitionInfo* info = topic != nullptr ? topic->partition(key_.partition) : nullptr;
  return info != nullptr && info->replicas.size() > 1 ? 0 : end;
}

void SharePartition::on_read(StateResult result) {
  if (result.error != ErrorCode::kNone) {
    on_failed(result);
    if (auto error = obsolete_state_error(result.error)) load_error_ = *error;
    // The timer drops the object, so that requests for groups that do not exist cannot accumulate memory.
    return start_timer(now_ns());
  }
  wants_read_ = false;
  if (continues(result.state)) return;
  forget_state(ErrorCode::kNotLeaderOrFollower);
  state_epoch_ = result.state.state_epoch;
  if (result.state.start_offset < 0) return reset_offset(*here_.partitions->find(key_.topic_id, key_.partition));
  stored_start_ = result.state.start_offset;
  begin_window(stored_start_, std::move(result.state.batches));
}

// A group that was deleted and created again can repeat a state epoch. The window is therefore kept only if it has
// something that the stored state lacks, and if its own writes explain the stored start offset.
bool SharePartition::continues(const ShareState& stored) const {
  return window_ && (is_dirty() || letters_in_flight_ > 0 || window_->has_locks()) &&
         stored.state_epoch == state_epoch_ && stored.start_offset >= stored_start_ &&
         stored.start_offset <= window_->start_offset();
}

// The offset is stored before the first delivery. The next leader would otherwise choose a later one and skip records.
void SharePartition::reset_offset(Partition& partition) {
  if (settings_.offset_reset == "earliest" || !EarlierWrites::are_pending(here_, partition))
    return choose_start(partition, EarlierWrites::kUnknownEnd);
  call_in_flight_ = true;
  earlier_writes_ = std::make_unique<EarlierWrites>(here_, partition, [this, generation = generation_](int64_t end) {
    earlier_writes_.reset();
    call_in_flight_ = false;
    schedule();
    Partition* leader = refresh();
    if (leader != nullptr && generation == generation_) choose_start(*leader, end);
  });
}

// A group that starts at the end gets the writes from `earlier_end` on, because they have come after its first fetch.
void SharePartition::choose_start(Partition& partition, int64_t earlier_end) {
  if (partition.log().failed()) {
    retry_ns_ = now_ns() + kStateRetryNs;
    return;
  }
  if (settings_.offset_reset == "earliest") return begin_window(partition.log().log_start_offset(), {});
  const std::optional<int64_t> timestamp = reset_timestamp(settings_.offset_reset, here_.shard.io().wall_ms());
  const int64_t end = EarlierWrites::without_later(partition, partition.high_watermark().offset, earlier_end);
  if (!timestamp) return begin_window(end, {});
  call_in_flight_ = true;
  lookup_generation_ = generation_;
  lookup_end_ = end;
  lookup_ = std::make_unique<TimestampLookup>(here_, shard_.produce(), partition, HelperTurn{}, this, [](void* self) {
    static_cast<SharePartition*>(self)->on_timestamp_found();
  });
  lookup_->include_remote(shard_.remote());
  if (lookup_->start(*timestamp, partition.high_watermark())) on_timestamp_found();
}

void SharePartition::on_timestamp_found() {
  call_in_flight_ = false;
  schedule();
  if (lookup_generation_ != generation_) return;
  const TimestampLookup::Found& found = lookup_->found();
  if (found) return begin_window(found->offset >= 0 ? found->offset : lookup_end_, {});
  load_error_ = found.error();
  retry_ns_ = now_ns() + kStateRetryNs;
}

void SharePartition::begin_window(int64_t start_offset, std::vector<StateBatch> batches) {
  window_.emplace(start_offset, std::move(batches), rules(), shard_.counters());
  wants_read_ = false;
  may_be_archiving_ = true;
}

void SharePartition::on_written(const StateResult& result, uint64_t version, int64_t start_offset) {
  write_failed_ = result.error != ErrorCode::kNone;
  if (write_failed_) {
    ++shard_.counters().failed_state_writes;
    return on_failed(result);
  }
  stored_version_ = version;
  stored_start_ = start_offset;
  finish_acknowledgements(version, ErrorCode::kNone);
}

// A failed write may have taken effect. The window keeps its changes and its locks, and the next write repeats them.
void SharePartition::on_failed(const StateResult& result) {
  retry_ns_ = now_ns() + kStateRetryNs;
  // The state has been deleted, perhaps with a topic that is still in this broker's catalog.
  if (result.error == ErrorCode::kInvalidRequest) return forget_state(ErrorCode::kUnknownTopicOrPartition);
  if (auto error = obsolete_state_error(result.error)) return forget_state(*error);
  shard_.warn(key_, "could not be read or written and will be retried", result.error);
  finish_acknowledgements(UINT64_MAX, proto::retriable(result.error) ? ErrorCode::kCoordinatorNotAvailable
                                                                     : ErrorCode::kUnknownServerError);
}

// ---------------------------------------------------------------- dead letters

void SharePartition::send_dead_letters() {
  if (!settings_.dead_letter_topic.empty()) may_be_archiving_ = true;
  if (!may_be_archiving_ || letters_in_flight_ > 0 || here_.stopping) return;
  if (now_ns() < letters_retry_ns_) return start_timer(letters_retry_ns_);
  const auto ranges = window_->archiving(stored_version_, kMaxLetterRanges);
  may_be_archiving_ = !ranges.empty() || is_dirty();
  for (const auto& [range, rejected] : ranges) {
    if (settings_.dead_letter_topic.empty()) {
      window_->finish_archiving(range.first_offset, range.last_offset);
      schedule();
      continue;
    }
    ++letters_in_flight_;
    const auto cause = rejected ? DeadLetters::Cause::kRejected : DeadLetters::Cause::kDeliveryLimit;
    shard_.dead_letters().send({key_, range.first_offset, range.last_offset, range.delivery_count, cause},
                               [this, generation = generation_, sent = range](ErrorCode error) {
                                 --letters_in_flight_;
                                 schedule();
                                 if (generation == generation_) on_dead_letters_sent(sent, error);
                               });
  }
}

// The records wait even for a topic that is not usable, because an operator can fix that but cannot restore a letter.
void SharePartition::on_dead_letters_sent(const StateBatch& range, ErrorCode error) {
  if (error != ErrorCode::kNone) {
    letters_retry_ns_ = now_ns() + kLettersRetryNs;
    return;
  }
  shard_.counters().dead_letters += static_cast<uint64_t>(range.last_offset - range.first_offset + 1);
  window_->finish_archiving(range.first_offset, range.last_offset);
}

}  // namespace pelton::broker::share
