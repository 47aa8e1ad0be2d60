// The states of a follower, and the rule for what it may acknowledge (docs/design/follower.md#states).
//
// A fetch offset acknowledges every record below it. The leader may commit those records, and admit the replica to the
// ISR. A replica that is outside the ISR and below the high watermark can cause neither, so it *runs ahead* of its
// disk. For any other, a record is *stored* when it is durable, or on a page-cache topic when it is written.
//
//   state        may newly acknowledge                      or, if it runs ahead
//   kStoring     the log's end, once all of it is stored    the log's end, even with one unwritten response
//   kStreaming   whatever is stored                         whatever is written
//   any other    nothing; kProbing repeats its offset       nothing
//
// FollowedPartition withholds such a grant from a copy that the controller cannot elect yet, and while the disk hangs.
// It raises the offset only for an empty log, to a leader's log start that lies inside a batch.
#pragma once

#include <cstdint>
#include <optional>

namespace pelton::broker {

// transitions.h lists the changes between the states.
enum class FollowState : uint8_t {
  kUnassigned,  // It has no leader.
  kIdle,        // next_follower_step() forbids a fetch, for example during a truncation.
  kStoring,     // It waits for its disk until it may acknowledge the end of its log.
  kProbing,     // It has acknowledged the end of its log, and gets one response from there.
  kAppending,   // It applies a response, for which it may have to read the end of its log first.
  kStreaming,   // The leader continues after its last response. The follower acknowledges each part that is stored.
  kQuerying,    // It waits for an offset of the leader, or for the object store.
  kPaused,      // It waits for a timer, because of an error, a throttle or its disk.
  kMoving,      // It waits until the session of its connection has dropped it, and then joins another.
};

struct FollowerLog {
  int64_t end = 0;
  int64_t written_end = 0;
  int64_t durable_end = 0;
  int64_t leader_high_watermark = -1;
  bool synced_topic = true;
  bool in_isr = true;
  bool can_queue_write = false;  // A further response may wait behind the unwritten one.
  bool disk_is_behind = false;   // A sync is due, and waits for the writeback.
};

inline bool may_run_ahead(const FollowerLog& log) { return !log.in_isr && log.end < log.leader_high_watermark; }

// What a follower tells its leader about one partition. Apache Kafka's protocol is a stream with a window of one: every
// grant is a probe's, and the follower returns to kStoring after each response.
struct StreamGrant {
  int64_t acknowledged = 0;
  int64_t response_limit = 1;  // The leader may send so many responses with records since the probe.

  friend bool operator==(const StreamGrant&, const StreamGrant&) = default;
};

struct GrantFacts {
  FollowState state = FollowState::kStoring;
  FollowerLog log;
  // These three describe the stream in kStreaming.
  StreamGrant last;
  int64_t written_responses = 0;
  int window = 1;
  bool verified = true;
  bool sparing = false;  // A throttle or the disk's free space allows only one response at a time.
  bool admitted = true;  // The disk's write budget has room for a further response.
};

enum class DiskWait : uint8_t { kNone, kWrite, kWriteback, kSync };

struct GrantStep {
  std::optional<StreamGrant> grant;
  DiskWait wait = DiskWait::kNone;  // The rule has to be applied again after this wait, and after each write.
};

GrantStep next_grant(const GrantFacts& facts);

}  // namespace pelton::broker
