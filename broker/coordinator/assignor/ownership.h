// The working state that all assignors share: one owner per partition, and the members grouped by subscription.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"

namespace pelton::broker::assignor {

// Topics and members are identified by their indexes in the Input, which must outlive this object.
class Ownership {
 public:
  static constexpr uint32_t kNoOwner = std::numeric_limits<uint32_t>::max();

  // No partition has an owner at first.
  explicit Ownership(const Input& input);

  // Gives each partition to its previous owner, if that member still subscribes to the topic. If several
  // previous targets contain a partition, which a crash can cause, the last of those members gets it.
  void restore_previous_targets();

  // The owners of one topic's partitions, indexed by partition number.
  std::span<uint32_t> of(uint32_t topic) {
    return std::span(owners_).subspan(starts_[topic], starts_[topic + 1] - starts_[topic]);
  }
  // The owners of all partitions, ordered by topic and then by partition number.
  std::span<uint32_t> all() { return owners_; }
  // The position in all() of the topic's partition 0.
  size_t start_of(uint32_t topic) const { return starts_[topic]; }
  // The number of partitions that each member owns.
  std::vector<size_t> count_loads() const;

  // The members that have this subscription, in the order of the input.
  const std::vector<uint32_t>& members_with(uint32_t subscription) const { return members_[subscription]; }
  // The subscriptions that contain this topic and have at least one member.
  const std::vector<uint32_t>& subscriptions_to(uint32_t topic) const { return subscriptions_[topic]; }
  size_t count_subscribers(uint32_t topic) const;

  std::vector<SharedAssignment> build_targets() const;

 private:
  const Input& input_;
  std::vector<size_t> starts_;  // This has one more entry than there are topics.
  std::vector<uint32_t> owners_;
  std::vector<std::vector<uint32_t>> members_;
  std::vector<std::vector<uint32_t>> subscriptions_;
};

// Each assignor fills an Ownership that has no owners yet.
void assign_uniform(const Input& input, Ownership& ownership);
void assign_range(const Input& input, Ownership& ownership);

}  // namespace pelton::broker::assignor
