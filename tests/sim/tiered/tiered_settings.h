// The drawn settings of tiered brokers and topics. Records leave the local disks within seconds.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tests/sim/world/world.h"

namespace pelton::sim {

using Configs = std::map<std::string, std::string>;

void add_tiered_overrides(World& world, std::vector<std::string>& overrides);
// The topic keeps its records forever.
Configs draw_tiered_configs(World& world);

}  // namespace pelton::sim
