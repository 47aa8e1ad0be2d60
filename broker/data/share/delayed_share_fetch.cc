#include "broker/data/share/delayed_share_fetch.h"

#include <algorithm>

#include "broker/data/share/share_fetch_part.h"
#include "reactor/base/duration.h"

namespace pelton::broker::share {

DelayedShareFetch::DelayedShareFetch(ShareShard& home, Request& request, const Limits& limits, Done done)
    : home_(home),
      request_(request),
      limits_(limits),
      done_(done),
      timer_(Timer::bind<&DelayedShareFetch::on_timeout>(this)),
      returned_(Message::bind<&DelayedShareFetch::on_returned>(this)) {}

void DelayedShareFetch::start(std::span<ShareSlot> slots, size_t first) {
  slots_ = slots;
  uint64_t count = 0;
  ShardIndex<ShareFetchPart> parts_by_shard;
  ShareFetchPart** tail = &parts_;
  for (size_t i = 0; i < slots.size(); ++i) {
    ShareSlot& slot = slots[(first + i) % slots.size()];
    if (slot.shard == kNoShard) continue;
    auto append_part = [&]() -> ShareFetchPart& {
      auto& part = request_.make_state<ShareFetchPart>(*this, slot.shard);
      *tail = &part;
      tail = &part.next;
      return part;
    };
    parts_by_shard.find_or_create(slot.shard, append_part).add(slot);
    ++count;
  }
  if (parts_ == nullptr) return done_(home_.here(), request_);
  // If the partitions have min_bytes together, at least one of them has this share.
  if (limits_.max_wait_ms > 0) min_bytes_ = (static_cast<uint64_t>(std::max(limits_.min_bytes, 0)) + count - 1) / count;
  request_.works_on(parts_->next == nullptr ? parts_->shard() : kNoShard);
  request_.set_on_end_wait(this, [](void* self) { static_cast<DelayedShareFetch*>(self)->end_wait(); });
  const PartitionId& subject = slots[first % slots.size()].id;
  request_.set_subject({subject.topic_id, subject.index});
  request_.begin_wait({WaitCause::kShard});
  waits_ = Waits({WaitCause::kShard}, home_.here().shard.loop().recent_ns());
  choose_slots();
  visit(home_.here().shard, parts_);
}

void DelayedShareFetch::choose_slots() {
  for (ShareSlot& slot : slots_) {
    if (slot.shard == kNoShard) continue;
    if (is_remote(slot) && !slot.subscription) slot.subscription = home_.subscriptions().find(key_of(slot));
    const bool idle = slot.subscription && slot.subscription->is_idle() && (!slot.is_new || slot.announced);
    if (idle && min_bytes_ == 0) must_respond_ = true;
    if (!idle) slot.part->make_due(slot);
  }
}

bool DelayedShareFetch::has_room() const {
  return records_ < limits_.acquire.max_records && (bytes_ == 0 || static_cast<int64_t>(bytes_) < limits_.max_bytes);
}

void DelayedShareFetch::visit(Shard& at, ShareFetchPart* part) {
  while (part != nullptr && !(part->is_due() && (has_room() || part->has_new_slots()))) part = part->next;
  waits_.begin({WaitCause::kShard, part != nullptr ? part->shard() : request_.home()}, at.loop().recent_ns());
  if (part == nullptr) return return_home(at);
  part->visit(at);
}

void DelayedShareFetch::return_home(Shard& at) {
  if (at.id() == request_.home()) return on_returned(at);
  at.send(request_.home(), returned_);
}

// A fetch that was woken for records that it cannot take responds, because they would wake it again at once.
void DelayedShareFetch::on_returned(Shard&) {
  if (stage_ == Stage::kLastVisit || records_ > 0 || must_respond_ || (woken_by_ != nullptr && scanned_))
    return finish();
  woken_by_ = nullptr;
  if (limits_.max_wait_ms > 0 && !wait_ended_ && !home_.here().stopping) return start_waiting();
  subscribe();
  // After a timeout, there may be records that did not reach min_bytes.
  if (!timed_out_ || min_bytes_ <= 1) return finish();
  stage_ = Stage::kLastVisit;
  choose_slots();
  min_bytes_ = 1;
  visit(home_.here().shard, parts_);
}

void DelayedShareFetch::subscribe() {
  for (ShareSlot& slot : slots_) {
    if (slot.shard == kNoShard || !is_remote(slot) || slot.subscription) continue;
    slot.subscription = home_.subscriptions().find_or_add(key_of(slot), home_, slot.shard);
    slot.subscription->renew();
  }
}

// No waiter is woken inside wait(), so the fetch cannot finish during the loop.
void DelayedShareFetch::start_waiting() {
  subscribe();
  const auto is_idle = [](const ShareSlot& slot) { return slot.subscription && slot.subscription->is_idle(); };
  if (min_bytes_ == 0 && std::ranges::any_of(slots_, is_idle)) return finish();
  stage_ = Stage::kWaiting;
  Loop& loop = home_.here().shard.loop();
  waits_.begin(wait_for_records_, loop.recent_ns());
  if (!timer_.active()) loop.timers().start(timer_, shared_deadline_ns(loop.now_ns(), ns_of_ms(limits_.max_wait_ms)));
  for (ShareSlot& slot : slots_) {
    if (slot.shard == kNoShard) continue;
    slot.min_bytes = min_bytes_;
    is_remote(slot) ? slot.subscription->wait(slot) : home_.find_or_add(limits_.group_id, slot.id).wait(slot);
  }
}

void DelayedShareFetch::stop_waiting() {
  stage_ = Stage::kVisiting;
  for (ShareSlot& slot : slots_) slot.unlink();
  waits_.begin({WaitCause::kShard}, home_.here().shard.loop().recent_ns());
}

bool ShareSlot::wake() {
  part->fetch().on_woken(*this);
  return false;
}

// The visit also takes what the other partitions of that shard have.
void DelayedShareFetch::on_woken(ShareSlot& slot) {
  stop_waiting();
  woken_by_ = slot.part;
  scanned_ = false;
  woken_by_->make_all_due();
  visit(home_.here().shard, woken_by_);
}

void DelayedShareFetch::on_timeout() {
  timed_out_ = true;
  end_wait();
}

void DelayedShareFetch::end_wait() {
  wait_ended_ = true;
  if (stage_ != Stage::kWaiting) return;
  stop_waiting();
  on_returned(home_.here().shard);
}

void DelayedShareFetch::finish() {
  home_.here().shard.loop().timers().cancel(timer_);
  waits_.count_as(waits_.current(), home_.here().shard.loop().recent_ns());
  const uint64_t intended_ns = std::min(waits_.intended_ns(), longest_poll_ns(limits_.max_wait_ms));
  request_.waits().join(waits_);
  request_.waits().offer({WaitCause::kShard}, waits_.intended_ns() - intended_ns);
  request_.waits().add_intended(intended_ns);
  done_(home_.here(), request_);
}

}  // namespace pelton::broker::share
