#include "broker/core/config/topic_replication.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "broker/core/config/config_value.h"
#include "broker/core/config/topic_keys.h"

namespace pelton::broker {
namespace {

std::optional<int32_t> number_from(int32_t least, std::string_view text) {
  auto value = parse_value(key_words::at_least(ConfigType::kInt, least), text);
  return value ? std::optional(static_cast<int32_t>(value->number)) : std::nullopt;
}

// The text is * or a list of partition:broker.
ThrottledReplicas throttled_replicas(std::string_view text, int32_t node_id) {
  ThrottledReplicas replicas;
  for (const std::string& entry : split_list(text)) {
    if (entry == "*") replicas.all = true;
    size_t colon = entry.find(':');
    if (colon == std::string::npos || number_from(0, entry.substr(colon + 1)) != node_id) continue;
    if (auto partition = number_from(0, entry.substr(0, colon))) replicas.sorted.push_back(*partition);
  }
  std::ranges::sort(replicas.sorted);
  return replicas;
}

}  // namespace

TopicReplication topic_replication(const BrokerConfig& broker, const ConfigTexts& overrides) {
  TopicReplication result;
  if (!broker.cluster.enabled) return result;
  result.min_insync_replicas = broker.cluster.min_insync_replicas;
  for (const auto& [name, text] : overrides) {
    if (name == "min.insync.replicas") {
      result.min_insync_replicas = number_from(1, text).value_or(result.min_insync_replicas);
    } else if (name == "leader.replication.throttled.replicas") {
      result.leader_throttled = throttled_replicas(text, broker.node_id);
    } else if (name == "follower.replication.throttled.replicas") {
      result.follower_throttled = throttled_replicas(text, broker.node_id);
    }
  }
  return result;
}

}  // namespace pelton::broker
