// The events that all group types have in common. docs/logging.md lists the reasons.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace pelton::broker::group {

// Every field but the reason may be empty.
struct RebalanceCause {
  std::string_view reason;
  std::string_view member_id;
  std::string_view client_id;
  std::string_view client_host;
  std::string_view client_reason;
};

struct RebalancingGroup {
  std::string_view id;
  std::string_view type;   // It is the name of a GroupType.
  int32_t generation = 0;  // Except in a classic group, this is the group epoch.
  size_t members = 0;
};

void log_rebalance_started(const RebalancingGroup& group, const RebalanceCause& cause);
// The group is now stable, or empty if it has no members.
void log_rebalance_completed(const RebalancingGroup& group, std::string_view assignor, uint64_t duration_ns);
// The coordinator removes a member because one of its timeouts has expired.
void log_member_timed_out(std::string_view group_id, const RebalanceCause& cause);

}  // namespace pelton::broker::group
