// Decides whether fencing a live broker could lead to an unclean election.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/control/failover/failover_status.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::broker {

struct ElectionRisk {
  WithholdReason reason;
  std::string_view topic;  // It points into the catalog.
};

// Scans all partitions. `controller` is the node id of the active controller.
std::optional<ElectionRisk> find_election_risk(const CatalogSnapshot& catalog, int32_t broker, int32_t controller);

}  // namespace pelton::broker
