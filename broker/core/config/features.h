// The features that this broker supports, with Apache Kafka's names and levels (KIP-584).
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace pelton::broker {

struct BrokerConfig;

struct Feature {
  std::string_view name;
  int16_t max_level;         // It is also the default. The lowest level is 0.
  int16_t metadata_version;  // Apache Kafka has supported the highest level since this metadata.version.
  // A single node names only the basic features in its registration, and enables them in a directory whose registration
  // lacks them. Release e7b3eef5 would take a registration with others for Apache Kafka's, and discard its journals.
  bool basic;
};

// metadata.version has rules of its own and is not in this table.
inline constexpr auto kFeatures = std::to_array<Feature>({
    {"group.version", 1, 22, true},
    {"share.version", 2, 31, false},
    {"streams.version", 1, 29, false},
    {"transaction.version", 2, 24, true},
});

// It holds one level for each entry of kFeatures.
using FeatureLevels = std::array<int16_t, kFeatures.size()>;

inline constexpr std::string_view kFeatureLevelsForm =
    "a list of feature=level, with group.version and streams.version 0 to 1, and share.version and "
    "transaction.version 0 to 2";

// Parses pelton.format.features. A feature that the text does not name has its highest level.
std::optional<FeatureLevels> parse_feature_levels(std::string_view text);

// Returns the value of unstable.api.versions.enable.
bool serves_unstable_versions(const BrokerConfig& config);

}  // namespace pelton::broker
