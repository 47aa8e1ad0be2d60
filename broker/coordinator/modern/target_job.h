// One computation of a target assignment. It copies its input from the group, so any thread may call run().
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace pelton::broker::modern {

template <class Traits>
struct TargetJob {
  struct Assignee {
    std::string id;
    std::optional<std::string> instance_id;
  };

  explicit TargetJob(const typename Traits::Group& group) : epoch(group.epoch()) {
    assignees.reserve(group.member_count());
    for (const auto& [id, member] : group.members()) {
      assignees.push_back({member->id});
      if constexpr (Traits::kExclusive) assignees.back().instance_id = member->metadata.instance_id;
    }
  }
  virtual ~TargetJob() = default;

  // Returns true if run() takes too long for the event loop.
  virtual bool is_large() const = 0;
  // Sets one target for each assignee. It releases the previous targets, so that the group frees them one by one.
  virtual void run() = 0;

  int32_t epoch;
  std::vector<Assignee> assignees;  // These are in the order of the group's members.
  std::vector<std::shared_ptr<const typename Traits::Target>> targets;
};

}  // namespace pelton::broker::modern
