// Decides from the cluster's metadata whether this broker can be a member. Each result is a sentence for the operator.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/core/metadata/replay.h"
#include "storage/dir/log_dirs.h"

namespace pelton::broker {

// `controller` is the address for the command that the sentence recommends.
std::optional<std::string> find_feature_obstacle(const CatalogReplay& state, std::string_view controller);
// Reports a topic with remote segments that has a replica on this broker, for a broker without tiered storage.
std::optional<std::string> find_tiered_replica(const TopicInfo& topic, const ConfigTexts& config, int32_t node_id);
// Combines all checks that precede the registration.
std::optional<std::string> find_join_obstacle(const CatalogReplay& state, const storage::LogDirs& directories,
                                              std::string_view controller);

}  // namespace pelton::broker
