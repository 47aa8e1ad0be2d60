// FollowerSession is the follower's side of an incremental fetch session (KIP-227).
//
// It tracks which partitions the leader's session holds, so that building a request costs as much as has changed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "broker/replica/rules/follow_state.h"
#include "proto/messages/fetch.h"
#include "proto/wire/arena.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/base/uuid.h"

namespace pelton::broker {

struct OfferedMemberTag;
struct ChangedMemberTag;

class SessionMember : public ListHook<OfferedMemberTag>, public ListHook<ChangedMemberTag> {
 public:
  SessionMember(Uuid topic_id, int32_t index) : topic_id_(topic_id), index_(index) {}
  virtual ~SessionMember() = default;

  [[nodiscard]] Uuid topic_id() const { return topic_id_; }
  [[nodiscard]] int32_t index() const { return index_; }
  [[nodiscard]] bool offered() const { return ListHook<OfferedMemberTag>::is_linked(); }
  [[nodiscard]] FollowState state() const { return state_; }
  [[nodiscard]] bool streams() const { return state_ == FollowState::kStreaming; }
  // Returns whether the next request has a row for the member.
  [[nodiscard]] bool has_news() const { return ListHook<ChangedMemberTag>::is_linked(); }
  virtual void describe(proto::FetchRequest::FetchPartition& row) const = 0;

 protected:
  FollowState state_ = FollowState::kUnassigned;

 private:
  friend class FollowerSession;

  Uuid topic_id_;
  int32_t index_;
  uint64_t changed_in_ = 0;  // This request has its last probe, or drops it. Earlier responses no longer apply.
  bool in_session_ = false;
  bool set_aside_ = false;  // It has left the session without missing a row.
};

class FollowerSession {
 public:
  struct Built {
    uint64_t sequence = 0;    // It counts the requests.
    bool has_probes = false;  // A row is more than an acknowledgement.
  };

  // The next request has the member's current position.
  void offer(SessionMember& member);
  // The next request removes the member, and responses to earlier ones no longer apply to it.
  void withdraw(SessionMember& member);
  // Withdraws a member that has applied its last row. If it is offered before the next request, it has never left.
  void set_aside(SessionMember& member);
  // Marks a withdrawn member, for which is_dropped() becomes true with the response to the next request.
  void release(SessionMember& member) const { member.changed_in_ = sequence_ + 1; }
  static bool is_dropped(const SessionMember& member, uint64_t sequence) { return sequence >= member.changed_in_; }
  // Returns whether a row of the response to that request applies to the member. If it does, the member gets no other
  // row until it is offered or its stream continues. Without pipelining, it must be offered or withdrawn before the
  // next request is built.
  static bool take(SessionMember& member, uint64_t sequence);
  // It may follow take(), and returns false if the session is not pipelined.
  bool continue_stream(SessionMember& member);
  // It must follow a successful take(), when the member has handled the row.
  static void end_row(SessionMember& member);
  [[nodiscard]] bool empty() const { return offered_.empty(); }
  [[nodiscard]] bool has_news() const { return !changed_.empty() || !forgotten_.empty(); }
  // A leader closes a session when its last partition is removed.
  [[nodiscard]] bool is_open() const { return id_ != 0; }

  Built build(proto::FetchRequest& request, proto::Arena& arena);
  // Call it for each response without a top-level error. It returns false if the leader has begun or ceased to pipeline
  // in the middle of the session.
  bool confirm(int32_t session_id, bool pipelined);
  // Call it after any other outcome. The next request is a full one, before which the returned streams must end.
  std::vector<SessionMember*> lose();
  // Returns whether requests may be sent before the responses to earlier ones have arrived.
  [[nodiscard]] bool is_pipelined() const { return pipelined_; }
  [[nodiscard]] bool sent_full_request() const { return epoch_ <= 0; }

 private:
  // A served member moves to the back, so that full requests are fair even if the leader grants no session.
  IntrusiveList<SessionMember, OfferedMemberTag> offered_;
  IntrusiveList<SessionMember, ChangedMemberTag> changed_;
  std::set<std::pair<Uuid, int32_t>> forgotten_;
  int32_t id_ = 0;
  int32_t epoch_ = 0;  // This is the epoch of the last request.
  uint64_t sequence_ = 0;
  bool confirmed_ = false;
  bool pipelined_ = false;
  bool needs_full_ = false;
};

// Builds the topics of a request. Consecutive items with the same topic_of(item) share a topic.
// fill(item, Topic&, Row&) sets the topic's name or id, and the item's row.
template <class Topic, class Items, class TopicOf, class Fill>
std::span<Topic> group_by_topic(proto::Arena& arena, Items& items, TopicOf topic_of, Fill fill) {
  const auto rows = arena.array<typename decltype(Topic::partitions)::value_type>(items.size());
  const std::span<Topic> topics = arena.array<Topic>(rows.size());
  size_t count = 0;
  size_t first = 0;
  size_t next = 0;
  Uuid current;
  for (auto& item : items) {
    if (std::exchange(current, topic_of(item)) != topic_of(item) || count == 0) {
      ++count;
      first = next;
    }
    fill(item, topics[count - 1], rows[next++]);
    topics[count - 1].partitions = rows.subspan(first, next - first);
  }
  return topics.first(count);
}

}  // namespace pelton::broker
