// The assignor of streams groups. It is a pure function, so it can run on a worker thread.
//
// The numbers of active tasks of any two members differ by at most one. Within that limit, a task stays with its
// previous member, or else goes to a member that has its state. A process never gets a task twice.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/coordinator/streams/tasks.h"

namespace pelton::broker::streams_group {

inline constexpr std::string_view kAssignorName = "sticky";

struct AssignorInput {
  struct Subtopology {
    std::string id;
    int32_t tasks = 0;
    bool stateful = false;  // Only stateful tasks get standby tasks.
  };
  struct Member {
    std::string id;
    std::optional<std::string> instance_id;
    std::string process_id;
    SharedTasks target;  // The previous target is not null. It may name tasks that no longer exist.
    SharedOffsets offsets;
  };

  std::vector<Subtopology> subtopologies;
  std::vector<Member> members;
  int32_t standby_replicas = 0;
};

// Returns the new target of each member, in the order of the input.
std::vector<Tasks> assign_sticky(const AssignorInput& input);

}  // namespace pelton::broker::streams_group
