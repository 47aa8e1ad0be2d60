// Decides whether fencing a live broker could lead to an unclean election.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/control/failover/failover_status.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::broker {

inline constexpr std::string_view kUncleanElectionKey = "unclean.leader.election.enable";

struct ElectionRisk {
  WithholdReason reason;
  std::string_view topic;  // It points into the catalog.
};

// Scans all partitions. `unclean_default` is the controller's setting for topics that have none.
std::optional<ElectionRisk> find_election_risk(const CatalogSnapshot& catalog, int32_t broker, bool unclean_default);

}  // namespace pelton::broker
