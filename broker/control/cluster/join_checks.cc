#include "broker/control/cluster/join_checks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "broker/core/metadata/member_features.h"
#include "broker/core/metadata/unsupported_state.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

// Controllers that were formatted again with the same cluster id would turn every partition into a stray.
std::optional<std::string> find_foreign_data(const CatalogReplay& state, const storage::LogDirs& directories) {
  if (state.broker(directories.metadata().node_id()) != nullptr) return std::nullopt;
  std::string example;
  for (const storage::LogDir* directory : directories.online()) {
    for (const storage::FoundPartition& found : directory->partitions()) {
      if (state.find(found.topic_id) != nullptr) return std::nullopt;
      if (found.id.topic != kMetadataTopic) example = directory->path() + "/" + found.id.directory_name();
    }
  }
  if (example.empty()) return std::nullopt;
  return fmt::format(
      "the controllers know neither this broker nor any of its partitions, such as {}; no partition was "
      "changed. Restore the metadata log of the controllers, or start with empty log directories",
      printable(example));
}

}  // namespace

std::optional<std::string> find_feature_obstacle(const CatalogReplay& state, std::string_view controller) {
  std::string tool = fmt::format("kafka-features.sh --bootstrap-controller {}", controller);
  std::vector<std::string> enabled;
  std::string options;
  for (const auto& [name, level] : state.features()) {
    const auto* claimed = std::ranges::find(kMemberFeatures, name, &MemberFeature::name);
    MemberFeature range = claimed != kMemberFeatures.end() ? *claimed : MemberFeature{name, 0, 0};
    if (level < range.min_level) {
      return fmt::format(
          "the cluster has {0}={1}, but Pelton needs at least {2}. Raise it with: {3} upgrade --feature "
          "{0}={2}",
          printable(name), level, range.min_level, tool);
    }
    if (level <= range.max_level) continue;
    enabled.push_back(fmt::format("{}={}", printable(name), level));
    options += fmt::format(" --feature {}={}", printable(name), range.max_level);
  }
  if (enabled.empty()) return std::nullopt;
  return fmt::format(
      "the cluster has {}, which Pelton does not support. If no client depends on that, turn it off "
      "with: {} downgrade{}",
      fmt::join(enabled, " and "), tool, options);
}

std::optional<std::string> find_tiered_replica(const TopicInfo& topic, const ConfigTexts& config, int32_t node_id) {
  auto is_local = [&](const PartitionInfo& partition) { return std::ranges::count(partition.replicas, node_id) > 0; };
  if (!enables_remote_storage(config) || std::ranges::none_of(topic.partitions, is_local)) return std::nullopt;
  return fmt::format(
      "topic {} has remote.storage.enable=true and a replica on this broker, which does not enable tiered storage; "
      "set remote.log.storage.system.enable=true and the store's keys, or reassign the topic to other brokers",
      printable(topic.name));
}

std::optional<std::string> find_join_obstacle(const CatalogReplay& state, const storage::LogDirs& directories,
                                              std::string_view controller) {
  if (auto obstacle = find_feature_obstacle(state, controller)) return obstacle;
  if (state.broker_config()->remote.enabled) return find_foreign_data(state, directories);
  for (const auto& [name, topic] : state.topics()) {
    const ConfigTexts& config = state.config(ConfigResourceType::kTopic, name);
    if (auto obstacle = find_tiered_replica(*topic, config, directories.metadata().node_id())) return obstacle;
  }
  return find_foreign_data(state, directories);
}

}  // namespace pelton::broker
