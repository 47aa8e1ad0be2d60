#include "broker/network/net/shard_affinity.h"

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

}  // namespace

bool ShardAffinity::note_target(ShardId shard, RequestWork work) {
  set_work(work);
  if (shard != target_ || shard == here_.shard.id() || shard == kNoShard) {
    begin_streak(shard);
    return false;
  }
  migrates_with_next_ = here_.shard.loop().now_ns() - streak_began_ns_ >= kMigrateAfterNs;
  return ++streak_ >= kMigrateAfter;
}

bool ShardAffinity::try_migration(Pace pace) {
  begin_streak(target_);
  return set_.may_move_to(target_, work_, pace);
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

}  // namespace pelton::broker
