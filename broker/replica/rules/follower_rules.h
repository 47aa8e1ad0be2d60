// The rules for when a follower may fetch, and for where it truncates (docs/design/follower.md). FollowedPartition
// gathers the facts and acts.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/replica/rules/follow_state.h"
#include "broker/replica/rules/replica_condition.h"
#include "reactor/base/uuid.h"
#include "storage/log/core/log.h"

namespace pelton::broker {

enum class FollowerMode : uint8_t {
  kFetching,
  kIncomplete,  // The replica has the incomplete id, under which only a copy that is catching up may fetch.
  kWaiting,     // The metadata has to change before the replica may do anything.
  kWithdrawn,   // The replica stays out of the ISR. It only follows the leader's log start.
};

struct FollowerAssignment {
  bool verified = true;
  bool in_isr = false;
  Uuid directory;            // The replica is assigned to this id.
  std::optional<Uuid> home;  // This is the id of its log directory, if it has one.
  bool withdrawn = false;    // `directory` is the withdrawn id of any online directory of this broker.
};

FollowerMode follower_mode(const FollowerAssignment& facts);

struct FollowerFacts {
  FollowerMode mode = FollowerMode::kFetching;
  FetchFence::State fence = FetchFence::State::kFetching;
  RefillNeed::State need = RefillNeed::State::kNone;
  bool catching_up = false;  // The copy is in Trust::State::kCatchingUp.
  bool retired = false;
  bool log_usable = true;    // The log has not failed, and neither a truncation nor a read of its end is in progress.
  bool writer_busy = false;  // A response is not written yet, so the follower must not query its leader.
};
enum class FollowerStep : uint8_t { kFetch, kIdle, kConfirmStop, kFollowLogStart };

FollowerStep next_follower_step(const FollowerFacts& facts);

// The connections from one shard to one leader.
enum class FetchLane : uint8_t { kSynced, kPageCache, kCopy };

struct LaneFacts {
  FetchLane current = FetchLane::kSynced;
  FollowerLog log;
  // So many responses are needed for the lag of this replica, or for that of all on its connection if that is more.
  double lag_responses = 0;
  int rejoins = 0;  // So often it has left the connection for copies.
};
// A replica that has just left the ISR counts as one with so many, and usually catches up without a move.
inline constexpr int kRejoinsOfMember = 2;

// A replica has left kCopy before it names an offset that could admit it to the ISR, so a move delays no commit of a
// member. It may fall behind during the move, so each return takes a lag that is 4 times as large.
FetchLane choose_lane(const LaneFacts& facts);

struct CatchUpFacts {
  int64_t end = 0;
  int64_t required_end = -1;  // This is the leader's end before the first fetch, or -1 if unknown.
  int64_t leader_high_watermark = -1;
};
struct CatchUp {
  bool behind = false;
  bool caught_up = false;
};

// Returns whether the follower has to request its leader's log end before it fetches.
bool needs_required_end(const Trust& trust, int64_t required_end);
CatchUp judge_catch_up(const PartialCopy& copy, const CatchUpFacts& facts);

struct RoomFacts {
  std::optional<int64_t> max_bytes;  // See CopySpace.
  bool being_added = false;
  bool in_isr = false;
  // The log has reached a high watermark that the leader reported within the lag time. Commits may then wait for the
  // replica, even though it is outside the ISR.
  bool keeps_up = false;
  int64_t end = 0;
  int64_t leader_high_watermark = -1;
  int64_t log_bytes = 0;
};
inline constexpr int64_t kUnlimitedRoom = INT64_MAX;

// Returns how many more bytes a follower may copy. A replica that a commit may wait for has no limit.
int64_t room_for_copy(const RoomFacts& facts);

// Takes the ends that the two logs have for the diverging epoch. The follower's is -1 if it does not know the epoch.
int64_t divergence_offset(int64_t own_end, int64_t leader_end);

struct CutFacts {
  int64_t offset = 0;
  int64_t high_watermark = 0;
  bool confirmed = false;  // A leader has confirmed the high watermark since the log was loaded.
  bool damage_follows = false;
};

// Returns in which kind of file a truncation keeps the removed records.
storage::KeepCut keep_for_cut(const CutFacts& facts);

}  // namespace pelton::broker
