// Sets and removes the throttles of moves. They are the dynamic settings that kafka-reassign-partitions.sh uses: rates
// on each broker, and lists of replicas on each topic. A list that is "*" and the cluster-wide rates are never changed.
#pragma once

#include <cstdint>
#include <span>

#include "pelton/admin.h"
#include "tools/cli/cluster/move_plan.h"

namespace pelton::cli {

client::Error set_throttles(client::Admin& admin, std::span<const Move> moves, int64_t bytes_per_second);
// Removes the throttles that no running move needs, including those of an interrupted command.
client::Error remove_idle_throttles(client::Admin& admin);

}  // namespace pelton::cli
