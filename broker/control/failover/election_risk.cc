#include "broker/control/failover/election_risk.h"

#include <algorithm>
#include <string>

#include "broker/core/config/keys.h"

namespace pelton::broker {
namespace {

constexpr std::string_view kUncleanElectionKey = "unclean.leader.election.enable";

const std::string* unclean_setting(const ConfigTexts* texts) {
  if (texts == nullptr) return nullptr;
  auto found = texts->find(kUncleanElectionKey);
  return found == texts->end() ? nullptr : &found->second;
}

bool allows_unclean(const std::string* setting, bool otherwise) {
  if (setting == nullptr) return otherwise;
  auto value = parse_value(find_broker_key(kUncleanElectionKey)->rule, *setting);
  return !value || value->flag;
}

// This follows the controller's order of precedence, but this broker's file has to substitute for the controller's.
bool unclean_by_default(const CatalogSnapshot& catalog, int32_t controller) {
  bool allowed = allows_unclean(text_of(catalog.broker_config()->layers, kUncleanElectionKey), false);
  for (const std::string& node : {std::string(), std::to_string(controller)})
    allowed = allows_unclean(unclean_setting(catalog.find_config(ConfigResourceType::kBroker, node)), allowed);
  return allowed;
}

}  // namespace

std::optional<ElectionRisk> find_election_risk(const CatalogSnapshot& catalog, int32_t broker, int32_t controller) {
  const bool by_default = unclean_by_default(catalog, controller);
  for (const auto& [name, topic] : catalog.topics()) {
    const bool unclean = allows_unclean(unclean_setting(&topic->config), by_default);
    for (const PartitionInfo& partition : topic->partitions) {
      if (partition.replicas.size() < 2 || std::ranges::count(partition.replicas, broker) == 0) continue;
      // A full ISR is no protection, because it can shrink before the report arrives, even through another report.
      if (unclean) return ElectionRisk{WithholdReason::kUncleanElection, topic->name};
      // The controller's file may allow unclean elections without this broker's knowledge.
      if (partition.isr.size() == 1 && partition.isr.front() == broker)
        return ElectionRisk{WithholdReason::kLastInSync, topic->name};
    }
  }
  return std::nullopt;
}

}  // namespace pelton::broker
