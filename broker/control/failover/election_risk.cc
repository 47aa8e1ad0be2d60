#include "broker/control/failover/election_risk.h"

#include <algorithm>

#include "broker/core/config/keys.h"

namespace pelton::broker {
namespace {

bool allows_unclean(const TopicInfo& topic, bool otherwise) {
  auto found = topic.config.find(kUncleanElectionKey);
  if (found == topic.config.end()) return otherwise;
  auto value = parse_value(find_broker_key(kUncleanElectionKey)->rule, found->second);
  return !value || value->flag;
}

}  // namespace

std::optional<ElectionRisk> find_election_risk(const CatalogSnapshot& catalog, int32_t broker, bool unclean_default) {
  for (const auto& [name, topic] : catalog.topics()) {
    const bool unclean = allows_unclean(*topic, unclean_default);
    for (const PartitionInfo& partition : topic->partitions) {
      if (partition.replicas.size() < 2 || std::ranges::count(partition.replicas, broker) == 0) continue;
      // A full ISR is no protection, because it can shrink before the report arrives, even through another report.
      if (unclean) return ElectionRisk{WithholdReason::kUncleanElection, topic->name};
      // A wrong report could take this partition offline.
      if (partition.isr.size() == 1 && partition.isr.front() == broker)
        return ElectionRisk{WithholdReason::kLastInSync, topic->name};
    }
  }
  return std::nullopt;
}

}  // namespace pelton::broker
