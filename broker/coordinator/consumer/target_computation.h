// One computation of a group's target assignment. It copies its input from the group, so run() may be called on any
// thread. The copy costs O(members), because members share their subscriptions and assignments are immutable.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"
#include "broker/coordinator/consumer/group.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::broker::consumer_group {

class TargetComputation {
 public:
  TargetComputation(const Group& group, std::shared_ptr<const CatalogSnapshot> catalog, assignor::Kind kind);

  // Returns true if run() takes too long for the event loop.
  bool is_large() const;
  void run();

  int32_t epoch() const { return epoch_; }
  const std::vector<assignor::Member>& members() const { return input_.members; }
  // The targets are in the order of members().
  const std::vector<assignor::SharedAssignment>& targets() const { return targets_; }

 private:
  // Calls visit(const TopicInfo&) for each existing topic of the subscription, until it returns false.
  template <class Visit>
  bool visit_topics(const Subscription& subscription, Visit visit) const;

  std::shared_ptr<const CatalogSnapshot> catalog_;
  assignor::Kind kind_;
  int32_t epoch_;
  std::vector<SharedSubscription> subscriptions_;
  Group::Regexes regexes_;
  assignor::Input input_;
  std::vector<assignor::SharedAssignment> targets_;
};

}  // namespace pelton::broker::consumer_group
