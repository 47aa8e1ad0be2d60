// The "simple" assignor of share groups. It is a pure function, so it can run on a worker thread.
//
// Topics with the same subscribers form a pool. In a pool of P partitions and M members, each partition gets
// ceil(M / P) members, and the members' loads differ by at most one. Members keep their previous partitions as far as
// that allows. A pool costs O(P + M), apart from sorting.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"

namespace pelton::broker::share_group {

inline constexpr std::string_view kAssignorName = "simple";

struct AssignorInput {
  struct Member {
    uint32_t subscription = 0;          // An index into `subscriptions`.
    assignor::SharedAssignment target;  // The previous target. It may name partitions that are not assignable.
  };

  assignor::Assignment assignable;                   // These are the initialized partitions of the subscribed topics.
  std::vector<std::vector<uint32_t>> subscriptions;  // Each holds sorted indexes into `assignable`.
  std::vector<Member> members;
};

// Returns the new target of each member, in the order of the input. An unchanged target keeps its pointer.
std::vector<assignor::SharedAssignment> assign_simple(const AssignorInput& input);

}  // namespace pelton::broker::share_group
