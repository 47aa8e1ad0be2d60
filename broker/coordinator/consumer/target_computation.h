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
#include "broker/coordinator/modern/target_job.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::broker::consumer_group {

class TargetComputation final : public modern::TargetJob<Traits> {
 public:
  TargetComputation(const Group& group, std::shared_ptr<const CatalogSnapshot> catalog, assignor::Kind kind);

  bool is_large() const override;
  void run() override;

 private:
  // Calls visit(const TopicInfo&) for each existing topic of the subscription, until it returns false.
  template <class Visit>
  bool visit_topics(const Subscription& subscription, Visit visit) const;

  std::shared_ptr<const CatalogSnapshot> catalog_;
  assignor::Kind kind_;
  std::vector<SharedSubscription> subscriptions_;
  Group::Regexes regexes_;
  assignor::Input input_;
};

}  // namespace pelton::broker::consumer_group
