// GroupState: the consumer's subscription and its place in the group, which the application's threads and the loop
// thread share. Every use requires the assignment's mutex.
//
// The loop thread stores the coordinator's assignment in `target`. poll() runs the callbacks that bring `held` in line
// with it. Heartbeats report both sets as owned, so the coordinator cannot give a partition to another member while the
// application holds it or may still take it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "client/consumer/member_state.h"
#include "pelton/consumer.h"
#include "pelton/error.h"
#include "pelton/types.h"
#include "reactor/base/uuid.h"

namespace pelton::client::detail {

// Maps each partition to the id of its topic, which tells a recreated topic from its predecessor. The ids are
// zero with the classic protocol.
using GroupPartitions = std::map<TopicPartition, Uuid>;

// Maps the name of each topic that the consumer may not describe to the broker's error.
using DeniedTopics = std::map<std::string, Error>;

// The counters of the GroupState at the time when the application made a commit.
struct CommitStamp {
  uint64_t term = 0;
  uint64_t revocations = 0;
};

struct GroupState : MemberState {
  [[nodiscard]] CommitStamp stamp() const { return {term, revocations}; }
  [[nodiscard]] bool all_denied() const {
    return wanted.pattern.empty() && !denied.empty() && denied.size() == wanted.topics.size();
  }
  [[nodiscard]] bool subscribed() const { return !subscription.topics.empty() || !subscription.pattern.empty(); }

  // Ends the current membership. The partitions that the application still holds are lost.
  void end_term() {
    ++term;
    joined = false;
    target.clear();
    lost = !held.empty();
    rebalance_due = true;
  }

  // Leaves the group until the next poll().
  void withdraw() {
    end_term();
    active = false;
    must_leave = true;
  }

  // An error precedes the records in poll(), so a denial is reported only when it is new.
  void set_denied(DeniedTopics topics) {
    DeniedTopics previous = std::exchange(denied, std::move(topics));
    report_due = report_due || denied.size() != previous.size();
    for (const auto& [name, denial] : denied) {
      if (previous.contains(name)) continue;
      report_due = true;
      if (active && !error) error = denial;
    }
  }

  Subscription subscription;
  Subscription wanted;  // It is the subscription with its `^` names turned into a pattern.
  DeniedTopics denied;  // It is a subset of `wanted.topics`.
  uint64_t subscription_version = 0;
  bool subscription_changed = false;

  // A membership that has ended keeps its identity here, so that the coordinator rejects a transaction's offsets.
  GroupMetadata identity;
  bool joined = false;
  uint64_t term = 0;  // It changes when a membership ends, which outdates its heartbeats and commits.

  GroupPartitions target;
  GroupPartitions held;
  bool rebalance_due = false;
  bool lost = false;  // The consumer does not join again until poll() has dropped `held`.
  Error error;        // The next poll() returns it.

  uint64_t revocations = 0;
  // It holds the number of the latest revocation of each partition that was released while commits were pending.
  std::map<TopicPartition, uint64_t> revoked_in;

  uint64_t last_poll_ns = 0;
  int32_t waiting_polls = 0;  // Time that poll() spends waiting does not count against max.poll.interval.ms.
};

}  // namespace pelton::client::detail
