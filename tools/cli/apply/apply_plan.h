// Compares declarations with a cluster, and has the cluster validate each request that would remove a difference.
#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/apply/declarations.h"
#include "tools/cli/base/results.h"

namespace pelton::cli {

struct ApplyPlan {
  struct Step {
    size_t line = 0;
    std::function<Error(client::Admin&)> send;
  };
  struct Rejection {
    size_t line = 0;
    Error error;
  };

  std::vector<Step> steps;
  ResultTable changes{"action", "type", "name", "setting", "old", "new"};
  size_t change_count = 0;
  std::vector<Rejection> rejections;  // Unless it is empty, no step may be sent.
  LineMessages warnings;
};

// With `create_only`, topics that exist and values that are set stay as they are. The function changes nothing.
ApplyPlan plan_declarations(client::Admin& admin, const Declarations& declared, bool create_only);

}  // namespace pelton::cli
