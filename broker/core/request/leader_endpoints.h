// Collects the NodeEndpoints field of a response that is built in several steps.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>

#include "broker/core/metadata/leader_hints.h"
#include "proto/wire/arena.h"

namespace pelton::broker {

// Adds the leaders of one step's hints that `all` lacks. Their strings are copied, because the catalog and the
// configuration may change before the response is encoded.
template <class Endpoint>
void add_leader_endpoints(const LeaderHints& hints, proto::Arena& arena, std::span<Endpoint>& all) {
  const std::span<Endpoint> added = hints.endpoints<Endpoint>(arena);
  if (added.empty()) return;
  const std::span<Endpoint> merged = arena.array<Endpoint>(all.size() + added.size());
  std::ranges::copy(all, merged.begin());
  size_t count = all.size();
  for (Endpoint node : added) {
    if (std::ranges::find(all, node.node_id, &Endpoint::node_id) != all.end()) continue;
    node.host = arena.copy(node.host);
    if (node.rack) node.rack = arena.copy(*node.rack);
    merged[count++] = node;
  }
  all = merged.first(count);
}

}  // namespace pelton::broker
