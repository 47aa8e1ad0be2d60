#include "broker/network/net/shard_affinity.h"

#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection_set.h"

namespace pelton::broker {
namespace {

// A connection migrates after this many consecutive requests for one other shard.
constexpr int kMigrateAfter = 32;
// It also migrates after this time, because 32 long polls take 16 s and 32 heartbeats 96 s. A client that meets the
// condition by chance migrates at most once a second.
constexpr uint64_t kMigrateAfterNs = 1'000'000'000;
// A lower load, which is about 10 small requests a second, is not added to that of the shard.
constexpr uint32_t kMinCountedLoad = 50;
// A connection's stay on a less loaded shard doubles with each such migration, from 2 intervals to 64.
constexpr uint8_t kMaxDepartures = 6;
constexpr uint64_t kLoadExpiryNs = 1'000'000'000;

}  // namespace

ShardAffinity::ShardAffinity(BrokerShard& here, ConnectionSet& set, bool encrypted)
    : here_(here), set_(set), meter_(here.shard.loop().now_ns()), encrypted_(encrypted) {}

Traffic ShardAffinity::end_interval() {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const Traffic traffic = std::exchange(meter_, TrafficMeter(now_ns)).read(now_ns);
  load_.add(traffic, encrypted_);
  count_on(here_.shard.id(), target_ == here_.shard.id() && !target_changed_);
  target_changed_ = false;
  stay_intervals_ -= static_cast<uint8_t>(std::min<uint64_t>(stay_intervals_, traffic.duration_ns / kIntervalNs));
  return traffic;
}

// A migration counts on its destination from the decision on, so that other connections choose other shards.
void ShardAffinity::count_on(ShardId shard, bool local) {
  destination_ = shard;
  local_ = local;
  if (load_.work < kMinCountedLoad) return forget_load();
  entry_.set(set_.load_of(shard), load_.work, local, load_.reader);
  set_.load_expiry().renew(*this);
}

void ShardAffinity::forget_load() {
  unlink();
  entry_.clear();
  load_ = {};
}

bool ShardAffinity::note_target(ShardId shard, RequestWork work) {
  set_work(work);
  if (shard != target_ && target_ != kNoShard) target_changed_ = true;
  if (shard != target_ || shard == here_.shard.id() || shard == kNoShard) {
    begin_streak(shard);
    return false;
  }
  migrates_with_next_ = here_.shard.loop().now_ns() - streak_began_ns_ >= kMigrateAfterNs;
  return ++streak_ >= kMigrateAfter;
}

bool ShardAffinity::try_join(Pace pace) {
  begin_streak(target_);
  if (stay_intervals_ > 0 || !set_.may_move_to(target_, work_, pace)) return false;
  if (load_.work == 0 && pace == Pace::kBusy) {
    // A fast client gets here before its first interval ends.
    load_.add(meter_.read(std::max(here_.shard.loop().now_ns(), meter_.began_ns() + kIntervalNs)), encrypted_);
  }
  if (work_ == RequestWork::kPartitions && !has_room_on_target()) return false;
  count_on(target_, true);
  return true;
}

// The first condition avoids reading the loads of all shards, here and in try_leave().
bool ShardAffinity::has_room_on_target() const {
  const Neighbours neighbours = neighbours_on(target_, true);
  return should_join(load_, neighbours, 0) || should_join(load_, neighbours, load_on(least_loaded_except(target_)));
}

bool ShardAffinity::try_leave() {
  if (stay_intervals_ > 0 || work_ != RequestWork::kPartitions) return false;
  const Neighbours neighbours = neighbours_on(here_.shard.id(), local_);
  if (!should_leave(load_, neighbours, 0)) return false;
  const ShardId best = least_loaded_except(here_.shard.id());
  if (best == kNoShard || !should_leave(load_, neighbours, load_on(best))) return false;
  count_on(best, false);
  return true;
}

// On the shard of its partitions, a connection competes only with local connections, because the others lose nothing
// by leaving. Two connections that are each on the other's shard could otherwise never swap.
Neighbours ShardAffinity::neighbours_on(ShardId shard, bool local) const {
  return {.load = local ? entry_.other_local(set_.load_of(shard)) : load_on(shard),
          .connections = here_.peer(shard).open_connections.load(std::memory_order_relaxed),
          .readers = entry_.other_readers(set_.load_of(shard))};
}

uint64_t ShardAffinity::load_on(ShardId shard) const { return entry_.other_total(set_.load_of(shard)); }

ShardId ShardAffinity::least_loaded_except(ShardId excluded) const {
  ShardId best = kNoShard;
  uint64_t least = UINT64_MAX;
  const size_t count = here_.shard.count();
  for (size_t step = 1; step < count && least > 0; ++step) {
    const auto shard = static_cast<ShardId>((excluded + step) % count);
    if (const uint64_t load = load_on(shard); load < least) {
      least = load;
      best = shard;
    }
  }
  return best;
}

ShardAffinity::Transfer ShardAffinity::depart() {
  return {
      .entry = std::move(entry_), .load = load_, .target = local_ ? destination_ : kNoShard, .departures = departures_};
}

void ShardAffinity::arrive(Transfer transfer) {
  load_ = transfer.load;
  departures_ = transfer.departures;
  count_on(here_.shard.id(), transfer.target == here_.shard.id());
  transfer.entry.clear();
  if (transfer.target != kNoShard) return;
  if (departures_ < kMaxDepartures) ++departures_;
  stay_intervals_ = static_cast<uint8_t>(1U << departures_);
}

void ShardAffinity::begin_streak(ShardId shard) {
  target_ = shard;
  streak_ = 0;
  streak_began_ns_ = here_.shard.loop().now_ns();
  migrates_with_next_ = false;
}

void ShardAffinity::set_work(RequestWork work) {
  if (std::exchange(work_, work) == work) return;
  begin_streak(kNoShard);
  if (work == RequestWork::kCoordinator) {
    here_.member_connections.fetch_add(1, std::memory_order_relaxed);
  } else {
    here_.member_connections.fetch_sub(1, std::memory_order_relaxed);
  }
}

void LoadExpiry::renew(ShardAffinity& affinity) {
  affinity.unlink();
  renewed_.push_back(affinity);
  if (!timer_.active()) loop_.timers().start(timer_, loop_.now_ns() + kLoadExpiryNs);
}

void LoadExpiry::on_timer() {
  while (!expiring_.empty()) expiring_.front().forget_load();
  expiring_.swap(renewed_);
  if (!expiring_.empty()) loop_.timers().start(timer_, loop_.now_ns() + kLoadExpiryNs);
}

}  // namespace pelton::broker
