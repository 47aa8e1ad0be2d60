// The assignors with which the leader of a classic group divides the partitions.
#pragma once

#include <array>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/group/member_metadata.h"

namespace pelton::client::detail {

using PartitionCounts = std::map<std::string, size_t>;

struct Assignee {
  std::string id;
  std::optional<std::string> instance_id;
  MemberSubscription subscription;
  PartitionsByTopic assigned;
};

struct AssignableTopic {
  std::string name;
  size_t partitions = 0;
  std::vector<size_t> subscribers;  // These indexes of members ascend, and there is at least one.
};

void assign_ranges(const std::vector<AssignableTopic>& topics, std::vector<Assignee>& members);
void assign_round_robin(const std::vector<AssignableTopic>& topics, std::vector<Assignee>& members);
// A partition that changes its owner is assigned to no member. The owner revokes it and starts another rebalance.
void assign_cooperative_sticky(const std::vector<AssignableTopic>& topics, std::vector<Assignee>& members);

struct Assignor {
  std::string_view name;
  std::string_view java_class;
  void (*assign)(const std::vector<AssignableTopic>& topics, std::vector<Assignee>& members);
  bool cooperative = false;
};

inline constexpr std::array<Assignor, 3> kAssignors{{
    {"range", "org.apache.kafka.clients.consumer.RangeAssignor", assign_ranges},
    {"roundrobin", "org.apache.kafka.clients.consumer.RoundRobinAssignor", assign_round_robin},
    {"cooperative-sticky", "org.apache.kafka.clients.consumer.CooperativeStickyAssignor", assign_cooperative_sticky,
     true},
}};

// Sorts the members and fills their `assigned`. Topics that `counts` lacks are ignored.
void run_assignor(const Assignor& assignor, const PartitionCounts& counts, std::vector<Assignee>& members);

}  // namespace pelton::client::detail
