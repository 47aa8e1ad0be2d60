#include "broker/data/fetch/delayed_fetch.h"

#include <algorithm>
#include <utility>

#include "broker/data/fetch/fetch_part.h"
#include "broker/data/fetch/fetch_session.h"
#include "broker/data/fetch/replica_reads.h"
#include "broker/data/fetch/session_watches.h"
#include "broker/data/fetch/subscribed_reads.h"
#include "broker/network/net/connection.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

// Many consumers with full responses can need more of a disk than it delivers within their request.timeout.ms of 30 s.
constexpr uint64_t kMaxLoadingNs = 5'000'000'000;

}  // namespace

DelayedFetch::DelayedFetch(BrokerShard& home, const Sharded<const FetchShard>& shards, Request& request, Done done)
    : home_(home), shards_(shards), request_(request), done_(done) {
  waiter_.owner = this;
  waiter_.moved = [](PartitionWatch& told) { static_cast<DelayedFetch*>(told.owner)->on_changed(); };
}

void DelayedFetch::start(const FetchLimits& limits, std::span<FetchSlot*> slots, SessionWatches* watches) {
  limits_ = limits;
  slots_ = slots;
  watches_ = watches;
  if (watches_ != nullptr) {
    subscriptions().notice_changes();
    only_shard_ = watches_->only_idle_shard();
  }
  if (!limits.only_acknowledges)
    request_.set_on_end_wait(this, [](void* self) { static_cast<DelayedFetch*>(self)->end_wait(); });
  request_.begin_wait({WaitCause::kShard});
  read();
}

void DelayedFetch::defer(Step step) {
  next_step_ = step;
  home_.shard.loop().budget().defer(deferred_);
}

void DelayedFetch::run_deferred() {
  const MeteredScope metered(home_.shard.io(), request_.time_meter);
  (this->*next_step_)();
}

// ---------------------------------------------------------------- reading

void DelayedFetch::read() {
  if (watches_ != nullptr) {
    for (WorkStep step(home_.shard.loop().budget()); add_changed() != nullptr;)
      if (step.must_yield()) return defer(&DelayedFetch::read);
    watches_->sort_slots();
  }
  shares_ = {};
  overdue_ns_ = home_.shard.loop().now_ns() + kMaxLoadingNs;
  position_ = 0;
  distribute();
}

void DelayedFetch::distribute() {
  for (WorkStep step(home_.shard.loop().budget()); position_ < slots_.size(); ++position_) {
    if (step.must_yield()) return defer(&DelayedFetch::distribute);
    FetchSlot& slot = *slots_[position_];
    if (slot.shard == kNoShard) continue;
    only_shard_ = only_shard_.value_or(slot.shard) == slot.shard ? slot.shard : kNoShard;
    unwatch(slot);
    slot.granted_after.reset();
    slot.cold_bytes.reset();
    if (is_remote(slot) && !needs_owner(slot)) {
      shards_[home_.shard.id()].sessions.count_visit();
      continue;
    }
    part_of(slot).add(slot);
  }
  if (!has_waited_ && only_shard_) request_.works_on(*only_shard_);
  read_parts();
}

FetchPart& DelayedFetch::part_of(const FetchSlot& slot) {
  return parts_by_shard_.find_or_create(slot.shard, [&]() -> FetchPart& {
    auto& part = request_.make_state<FetchPart>(*this, slot.shard);
    part.next = std::exchange(parts_, &part);
    return part;
  });
}

void DelayedFetch::read_parts() {
  unread_parts_ = 1;  // The fetch must not go on inside the loop.
  for (FetchPart* part = parts_; part != nullptr; part = part->next) {
    ++unread_parts_;
    part->read();
  }
  on_part_read();
}

// The first read must see every acknowledged change. A later one only has to be as new as the first, because the
// delivery of a change that has come since may still be on its way.
bool DelayedFetch::needs_owner(FetchSlot& slot) {
  if (!slot.subscription) slot.subscription = subscriptions().find(reader_of(slot, limits_));
  if (!slot.subscription) return true;
  if (!has_waited_) return !slot.subscription->is_current() || !read_from_view(home_, limits_, slot);
  if (!slot.subscription->has_view_since(slot.version)) return slot.has_unread;
  return !read_from_view(home_, limits_, slot);
}

void DelayedFetch::on_part_read() {
  if (--unread_parts_ > 0) return;
  if (needs_disk_) {
    position_ = shares_.begin_round();
    return defer(&DelayedFetch::hand_out);  // Rounds that never wait must not nest.
  }
  found_ = {};
  position_ = 0;
  gather();
}

void DelayedFetch::hand_out() {
  if (home_.stopping || Connection::of(request_).ends()) overdue_ns_ = 0;
  const bool overdue = home_.shard.loop().now_ns() >= overdue_ns_;
  for (WorkStep step(home_.shard.loop().budget()); position_ < slots_.size(); ++position_) {
    if (step.must_yield()) return defer(&DelayedFetch::hand_out);
    FetchSlot& slot = *slots_[position_];
    const ResponseShares::Verdict verdict = shares_.offer(slot, limits_.max_bytes, overdue);
    if (verdict == ResponseShares::Verdict::kEndRound) break;
    if (verdict == ResponseShares::Verdict::kLoad) part_of(slot).add(slot);
  }
  needs_disk_ = shares_.has_loads();
  read_parts();
}

void DelayedFetch::gather() {
  for (WorkStep step(home_.shard.loop().budget()); position_ < slots_.size(); ++position_) {
    if (step.must_yield()) return defer(&DelayedFetch::gather);
    FetchSlot& slot = *slots_[position_];
    // A partition that was refused before any read does not keep the others from waiting.
    if (slot.shard == kNoShard) continue;
    found_.sendable_bytes += share_of(slot, found_.sendable_bytes, limits_.max_bytes);
    found_.urgent = found_.urgent || slot.is_urgent();
    if (slot.remote_wait) found_.awaits_store = &slot;
    if (!is_remote(slot) || slot.has_unread || slot.is_urgent() || subscriptions().is_over_budget()) continue;
    subscribe(subscriptions(), limits_, slot);
  }
  // A remote read can need several downloads in a row, such as an index and then the records.
  const bool may_wait = !has_waited_ || (std::exchange(store_progressed_, false) && found_.awaits_store != nullptr);
  may_wait && !satisfied() ? wait() : finish();
}

// As in Apache Kafka: at first what would be sent counts, and after that what each partition has up to its limit.
bool DelayedFetch::satisfied() const {
  const bool remote = found_.awaits_store != nullptr;
  if (!only_shard_ || expired_ || home_.stopping || found_.urgent) return true;
  if (limits_.max_wait_ms <= 0 && !remote) return true;
  return found_.sendable_bytes >= static_cast<uint64_t>(std::max(limits_.min_bytes, remote ? 1 : 0));
}

// ---------------------------------------------------------------- waiting

void DelayedFetch::wait() {
  Loop& loop = home_.shard.loop();
  if (!std::exchange(has_waited_, true)) {
    // As in Apache Kafka, remote.fetch.max.wait.ms replaces the client's wait while a partition waits for the store.
    const int32_t wait_ms =
        found_.awaits_store != nullptr ? home_.config.remote.fetch_max_wait_ms : limits_.max_wait_ms;
    loop.timers().start(timer_, shared_deadline_ns(loop.now_ns(), ns_of_ms(wait_ms)));
    ++home_.delayed_fetches;
  }
  request_.begin_wait({WaitCause::kShard});
  wait_began_ns_ = loop.recent_ns();
  stage_ = Stage::kLinking;
  wakes_ = false;
  available_ = 0;
  position_ = 0;
  link_more();
}

// The idle partitions that have changed join the slots.
void DelayedFetch::link_more() {
  for (WorkStep step(home_.shard.loop().budget()); position_ < slots_.size() || add_changed() != nullptr; ++position_) {
    if (step.must_yield()) return defer(&DelayedFetch::link_more);
    FetchSlot& slot = *slots_[position_];
    if (slot.shard == kNoShard) continue;
    slot.slice = {};  // a waiting fetch pins nothing
    slot.available = 0;
    subscribe(subscriptions(), limits_, slot);
    slot.version = slot.subscription->version();
    measure_and_watch(slot);
  }
  stage_ = Stage::kWaiting;
  if (watches_ != nullptr) {
    watches_->wait(waiter_);
    home_.fetch_watches += watches_->idle();
  }
  if (!must_wake() && !home_.stopping) return;
  stop_waiting();
  read();
}

// Adds the slot of one idle partition that has changed, and returns it. Returns null if there is none.
FetchSlot* DelayedFetch::add_changed() {
  FetchSlot* slot = watches_ != nullptr ? watches_->add_changed(request_) : nullptr;
  if (slot != nullptr) slots_ = watches_->slots();
  return slot;
}

FetchWait DelayedFetch::wait_of(const FetchSlot& slot) {
  return {.max_bytes = slot.max_bytes,
          .fetch_offset = slot.fetch_offset,
          .start = slot.start,
          .subscription = slot.subscription.get(),
          .version = slot.version};
}

void DelayedFetch::measure_and_watch(FetchSlot& slot) {
  FetchProgress progress = progress_of(wait_of(slot));
  if (progress.segment_ended || !progress.answer_now) {
    if (slot.throttle == FetchSlot::Throttle::kHeld) progress = {};
    if (slot.remote_wait) {
      progress = {.answer_now = slot.remote_wait->ended};
      store_progressed_ = store_progressed_ || progress.answer_now;
    }
  }
  if (!progress.answer_now && limits_.follower >= 0 && home_.config.cluster.has_other_brokers()) {
    const PartitionView& view = slot.subscription->view();
    progress.answer_now = slot.subscription->has_view_since(slot.version) &&
                          has_news_for_follower(view.high_watermark, view.log_start_offset, slot);
  }
  available_ += progress.bytes - std::exchange(slot.available, progress.bytes);
  wakes_ = wakes_ || progress.answer_now;
  if (must_wake()) return;
  slot.owner = this;
  slot.moved = &DelayedFetch::on_moved;
  if (slot.subscription->watch(slot, slot.fetch_offset) && limits_.follower < 0)
    Connection::of(request_).affinity().meter().count_shared_wait();
  ++home_.fetch_watches;
}

void DelayedFetch::unwatch(FetchSlot& slot) {
  if (!slot.is_linked()) return;
  slot.unlink();
  --home_.fetch_watches;
}

// After a wait, the watches stay linked until the read reaches their slots.
void DelayedFetch::on_moved(PartitionWatch& told) {
  DelayedFetch& fetch = *static_cast<DelayedFetch*>(told.owner);
  --fetch.home_.fetch_watches;
  if (fetch.stage_ == Stage::kReading) return;
  fetch.measure_and_watch(static_cast<FetchSlot&>(told));
  if (fetch.stage_ == Stage::kWaiting && fetch.must_wake()) fetch.wake();
}

// Idle partitions have changed, or the wait has expired. Those partitions are now watched like the other slots.
void DelayedFetch::on_changed() {
  WorkStep step(home_.shard.loop().budget());
  while (FetchSlot* slot = must_wake() ? nullptr : add_changed()) {  // The read adds the others.
    --home_.fetch_watches;
    measure_and_watch(*slot);
    if (step.must_yield() && !must_wake()) return home_.partitions->watch_turns().tell(waiter_);
  }
  if (must_wake()) return wake();
  watches_->wait(waiter_);
}

// Many may be due at the same time.
void DelayedFetch::on_timeout() {
  expired_ = true;
  if (stage_ == Stage::kWaiting) home_.partitions->watch_turns().tell(waiter_);
}

void DelayedFetch::end_wait() {
  expired_ = true;
  if (stage_ != Stage::kWaiting) return;
  stop_waiting();
  read();
}

// A Produce request or a journal round advances many partitions, one after another. A fetch that read at the first of
// them would leave the others to a second fetch.
void DelayedFetch::wake() {
  stop_waiting();
  if (slots_.size() == 1 && watches_ == nullptr) return read();
  home_.shard.loop().at_turn_end(read_after_appends_);
}

void DelayedFetch::stop_waiting() {
  stage_ = Stage::kReading;
  waiter_.unlink();
  if (watches_ != nullptr) home_.fetch_watches -= watches_->idle();
  const uint64_t now_ns = home_.shard.loop().recent_ns();
  if (const FetchSlot* slot = found_.awaits_store) {
    request_.waits().count_as({WaitCause::kObjectStore, slot->shard, {slot->topic_id, slot->index}}, now_ns);
  } else {
    const uint64_t due_ns = wait_began_ns_ + longest_poll_ns(limits_.max_wait_ms);
    request_.waits().count_as({WaitCause::kIntended}, std::min(now_ns, due_ns));
  }
  request_.begin_wait({WaitCause::kShard});
}

std::optional<ShelvedFetch::Wait> DelayedFetch::take_wait() {
  if (stage_ != Stage::kWaiting || watches_ != nullptr || slots_.size() != 1 || found_.awaits_store != nullptr)
    return std::nullopt;
  if (slots_.front()->throttle == FetchSlot::Throttle::kHeld) return std::nullopt;
  const ShelvedFetch::Wait wait{
      .what = wait_of(*slots_.front()), .enough_bytes = enough_bytes(), .deadline_ns = timer_.deadline_ns()};
  stop_waiting();
  unwatch(*slots_.front());
  home_.shard.loop().timers().cancel(timer_);
  --home_.delayed_fetches;
  return wait;
}

void DelayedFetch::finish() {
  home_.shard.loop().timers().cancel(timer_);
  if (has_waited_) --home_.delayed_fetches;
  if (found_.awaits_store != nullptr) {
    for (FetchSlot* slot : slots_)
      if (slot->remote_wait) slot->error = slot->remote_wait->error;
  }
  done_(home_, request_, *this);
}

}  // namespace pelton::broker
