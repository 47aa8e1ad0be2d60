#include "broker/data/fetch/shard_watches.h"

#include <algorithm>
#include <utility>

#include "broker/data/fetch/fetch_session.h"

namespace pelton::broker {
namespace {

// This interval only decides how soon memory is returned. WatchRegistry::add() keeps the memory bounded.
constexpr uint64_t kReleaseIntervalNs = 10'000'000'000;

}  // namespace

void copy_to_slot(const SessionPartition& partition, FetchSlot& slot) {
  slot.topic = partition.topic;
  slot.topic_id = partition.topic_id;
  slot.index = partition.index;
  slot.fetch_offset = partition.fetch_offset;
  slot.max_bytes = partition.max_bytes;
  slot.current_leader_epoch = partition.current_leader_epoch;
  slot.last_fetched_epoch = partition.last_fetched_epoch;
  slot.follower_log_start = partition.follower_log_start;
  slot.follower_high_watermark = partition.follower_high_watermark;
  slot.told_high_watermark = partition.high_watermark;
  slot.told_log_start_offset = partition.log_start_offset;
  slot.member = partition.member;
}

void copy_to_slot(const SessionMember& member, FetchSlot& slot) {
  copy_to_slot(*member.partition, slot);
  slot.topic_id = member.watch->topic_id;
  slot.shard = member.shard;
  slot.start = member.watch->start;
  slot.high_watermark = slot.told_high_watermark;
  slot.log_start_offset = slot.told_log_start_offset;
}

void sort_in_session_order(std::vector<FetchSlot*>& slots, const SessionMembers& members) {
  std::ranges::sort(slots, {}, [&](const FetchSlot* slot) { return members[slot->member].order; });
}

void ShardWatches::arm(Loop& loop, FetchSessions& sessions, const FetchSlot& slot, Partition& partition,
                       ReadsTo reads_to) {
  if (!std::exchange(registered_, true)) sessions.registry().add(loop, shared_from_this());
  SessionWatch& watch = *members_[slot.member].watch;
  watch.unlink();
  partition.watch_standing(watch, reads_to == ReadsTo::kLogEnd);
}

FetchSlot* ShardWatches::next_changed() {
  while (!changed_.watches.empty()) {
    auto& watch = static_cast<SessionWatch&>(changed_.watches.front());
    changed_.watches.pop_front();
    // An active partition is read again before the fetch ends, or it stays active.
    if (watch.member == kNoMember || members_[watch.member].active) continue;
    SessionMember& member = members_[watch.member];
    member.active = true;
    --idle_;
    FetchSlot& slot = changed_slots_.emplace_front();
    copy_to_slot(member, slot);
    return &slot;
  }
  return nullptr;
}

const std::vector<FetchSlot*>& ShardWatches::sorted(FetchSlot* first) {
  sorted_.clear();
  for (FetchSlot* slot = first; slot != nullptr; slot = slot->next) sorted_.push_back(slot);
  sort_in_session_order(sorted_, members_);
  return sorted_;
}

SessionWatch& ShardWatches::allocate(uint32_t member) {
  if (unused_.empty()) unused_.push_back(&watches_.emplace_back(changed_));
  SessionWatch& watch = *unused_.back();
  unused_.pop_back();
  watch.member = member;
  return watch;
}

void ShardWatches::release(SessionWatch& watch) {
  watch.member = kNoMember;
  unused_.push_back(&watch);
}

void WatchRegistry::add(Loop& loop, std::shared_ptr<ShardWatches> watches) {
  destroy_released();
  watches_.push_back(std::move(watches));
  loop_ = &loop;
  if (!timer_.active()) loop.timers().start(timer_, loop.now_ns() + kReleaseIntervalNs);
}

// A count of 1 cannot rise again. Dropping that last reference synchronizes with the shard that dropped the other one.
void WatchRegistry::destroy_released() {
  std::erase_if(watches_, [](const auto& watches) { return watches.use_count() == 1; });
}

void WatchRegistry::on_timer() {
  destroy_released();
  if (!watches_.empty()) loop_->timers().start(timer_, loop_->now_ns() + kReleaseIntervalNs);
}

}  // namespace pelton::broker
