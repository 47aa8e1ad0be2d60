// GroupState: the consumer's subscription and its place in the group, which the application's threads and the loop
// thread share. Every use requires the assignment's mutex.
//
// The loop thread stores the coordinator's assignment in `target`. poll() runs the callbacks that bring `held` in line
// with it. Heartbeats report both sets as owned, so the coordinator cannot give a partition to another member while the
// application holds it or may still take it.
#pragma once

#include <cstdint>
#include <map>

#include "pelton/consumer.h"
#include "pelton/error.h"
#include "pelton/types.h"
#include "reactor/base/uuid.h"

namespace pelton::client::detail {

// Maps each partition to the id of its topic, which tells a recreated topic from its predecessor. The ids are
// zero with the classic protocol.
using GroupPartitions = std::map<TopicPartition, Uuid>;

struct GroupState {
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

  Subscription subscription;
  Subscription wanted;  // It is the subscription with its `^` names turned into a pattern.
  uint64_t subscription_version = 0;
  bool subscription_changed = false;
  bool active = false;      // The application polls, so the consumer should be a member.
  bool must_leave = false;  // The loop thread clears it when the attempt to leave has ended.
  bool report_due = false;  // The next heartbeat is sent at once and contains all fields.

  // A membership that has ended keeps its identity here, so that the coordinator rejects a transaction's offsets.
  GroupMetadata identity;
  bool joined = false;
  uint64_t term = 0;  // It changes when a membership ends, which outdates its heartbeats and commits.

  GroupPartitions target;
  GroupPartitions held;
  bool rebalance_due = false;
  bool lost = false;  // The consumer does not join again until poll() has dropped `held`.
  Error error;        // The next poll() returns it.

  uint64_t last_poll_ns = 0;
  int32_t waiting_polls = 0;  // Time that poll() spends waiting does not count against max.poll.interval.ms.
};

}  // namespace pelton::client::detail
