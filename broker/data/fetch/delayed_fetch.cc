#include "broker/data/fetch/delayed_fetch.h"

#include <algorithm>

#include "broker/data/fetch/fetch_part.h"
#include "broker/data/fetch/session_watches.h"
#include "reactor/base/duration.h"

namespace pelton::broker {

DelayedFetch::DelayedFetch(BrokerShard& home, const Sharded<const FetchShard>& shards, Request& request, Done done)
    : home_(home),
      shards_(shards),
      request_(request),
      done_(done),
      timer_(Timer::bind<&DelayedFetch::expire>(this)) {}

void DelayedFetch::add(FetchSlot& slot) {
  if (slot.shard != kNoShard) part_on(slot.shard).add(slot);
}

void DelayedFetch::start(const Limits& limits, std::span<FetchSlot*> slots, SessionWatches* watches) {
  limits_ = limits;
  slots_ = slots;
  watches_ = watches;
  if (watches_ != nullptr) add_watches();
  if (part_count_ == 0) return finish();
  request_.works_on(part_count_ == 1 ? parts_->shard() : kNoShard);
  request_.set_on_end_wait(this, [](void* self) { static_cast<DelayedFetch*>(self)->expire(); });
  request_.begin_wait({WaitCause::kShard});
  expected_ = part_count_;
  watching_ = alone();  // the part may wait from now on
  commanding_ = true;
  for (FetchPart* part = parts_; part != nullptr; part = part->next) alone() ? part->serve() : part->read();
  commanding_ = false;
  if (expected_ == 0) decide();
}

FetchPart& DelayedFetch::part_on(ShardId shard) {
  return parts_by_shard_.find_or_create(shard, [&]() -> FetchPart& {
    auto& part = request_.make_state<FetchPart>(*this, shard);
    part.next = parts_;
    parts_ = &part;
    ++part_count_;
    return part;
  });
}

void DelayedFetch::add_watches() {
  for (const auto& watches : watches_->shards())
    if (watches->idle() > 0) part_on(watches->shard());
  for (FetchPart* part = parts_; part != nullptr; part = part->next) part->use(watches_->watches_on(part->shard()));
}

void DelayedFetch::reported() {
  --expected_;
  if (commanding_) return;
  if (expected_ == 0) return decide();
  // One part is satisfied or has news while others wait: bring them in.
  if (watching_) collect();
}

void DelayedFetch::decide() {
  watching_ = false;
  if (watches_ != nullptr) slots_ = watches_->collect_changed();
  if (alone() || waited_ || satisfied()) return finish();
  watch();
}

bool DelayedFetch::waits_for_store() const {
  for (const FetchPart* part = parts_; part != nullptr; part = part->next)
    if (part->waits_for_store()) return true;
  return false;
}

bool DelayedFetch::satisfied() {
  const bool remote = waits_for_store();
  if ((limits_.max_wait_ms <= 0 && !remote) || home_.stopping) return true;
  // A partition that was refused before any read does not keep the others from waiting.
  for (const FetchPart* part = parts_; part != nullptr; part = part->next)
    if (part->is_urgent()) return true;
  // As in Apache Kafka: at first what would be sent counts, and after that what each partition has up to its limit.
  const auto enough = static_cast<uint64_t>(std::max(limits_.min_bytes, remote ? 1 : 0));
  uint64_t bytes = delayed_ ? 0 : sendable_bytes(enough);
  for (const FetchPart* part = parts_; part != nullptr; part = part->next) {
    if (part->segment_ended()) return true;
    bytes += part->available();
  }
  return bytes >= enough;
}

void DelayedFetch::watch() {
  Loop& loop = home_.shard.loop();
  if (!timer_.active())
    loop.timers().start(timer_, shared_deadline_ns(loop.now_ns(), wait_ns(home_, waits_for_store())));
  if (!delayed_) ++home_.delayed_fetches;
  watching_ = delayed_ = true;
  expected_ = part_count_;
  commanding_ = true;
  // One of several comes home for anything new.
  for (FetchPart* part = parts_; part != nullptr; part = part->next)
    part->watch(std::min(enough_bytes(), part->available() + 1));
  commanding_ = false;
  if (expected_ == 0) return decide();
  if (expected_ < part_count_) collect();
}

void DelayedFetch::collect() {
  watching_ = false;
  commanding_ = true;
  for (FetchPart* part = parts_; part != nullptr; part = part->next) {
    if (part->has_reported()) continue;
    ++expected_;  // Its acknowledgement comes in addition to its report.
    part->collect();
  }
  commanding_ = false;
  if (expected_ == 0) decide();
}

std::optional<ShelvedFetch::Wait> DelayedFetch::take_wait() {
  bool here = watches_ == nullptr && alone() && slots_.size() == 1 && parts_->shard() == home_.shard.id();
  return here ? parts_->take_wait() : std::nullopt;
}

void DelayedFetch::expire() {
  waited_ = true;
  if (watching_) collect();
}

uint32_t DelayedFetch::share_of(const FetchSlot& slot, uint64_t sent) const {
  if (slot.slice.length == 0) return 0;
  int64_t left = limits_.max_bytes - static_cast<int64_t>(sent);
  uint32_t take = static_cast<uint32_t>(std::clamp<int64_t>(left, 0, slot.slice.length));
  // Each part has read its first batch whole; only the first of all is given beyond its limits.
  bool whole = std::min<int64_t>(take, slot.max_bytes) >= slot.slice.first_batch_bytes;
  if (!whole) take = sent > 0 ? 0 : slot.slice.first_batch_bytes;
  return std::min(take, slot.slice.length);
}

uint64_t DelayedFetch::sendable_bytes(uint64_t enough) const {
  uint64_t sent = 0;
  for (size_t i = 0; i < slots_.size() && sent < enough; ++i) sent += share_of(*slots_[i], sent);
  return sent;
}

void DelayedFetch::finish() {
  home_.shard.loop().timers().cancel(timer_);
  if (delayed_) --home_.delayed_fetches;
  // The fetch has waited on purpose only for as long as each of its parts has.
  const uint64_t longest_ns = longest_poll_ns(limits_.max_wait_ms);
  uint64_t intended_ns = parts_ != nullptr ? longest_ns : 0;
  for (const FetchPart* part = parts_; part != nullptr; part = part->next) {
    intended_ns = std::min(intended_ns, part->waits().intended_ns());
    request_.waits().join(part->waits());
    request_.waits().offer({WaitCause::kShard, alone() ? part->shard() : home_.shard.id()},
                           time_between(longest_ns, part->waits().intended_ns()));
  }
  request_.waits().add_intended(intended_ns);
  if (waits_for_store()) {
    for (FetchSlot* slot : slots_)
      if (slot->remote_wait) slot->error = slot->remote_wait->error;
  }
  if (watches_ != nullptr) watches_->move_changed_into(request_);
  done_(home_, request_, *this);
}

}  // namespace pelton::broker
