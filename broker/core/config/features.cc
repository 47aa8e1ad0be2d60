#include "broker/core/config/features.h"

#include <algorithm>
#include <string>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/config_value.h"

namespace pelton::broker {

std::optional<FeatureLevels> parse_feature_levels(std::string_view text) {
  auto entries = parse_value({.type = ConfigType::kList}, text);
  if (!entries) return std::nullopt;
  FeatureLevels levels;
  levels.fill(-1);
  for (std::string_view entry : entries->list) {
    size_t equals = entry.find('=');
    const auto* feature = std::ranges::find(kFeatures, entry.substr(0, equals), &Feature::name);
    if (equals == std::string_view::npos || feature == kFeatures.end()) return std::nullopt;
    ValueRule rule{.type = ConfigType::kShort, .min = 0, .max = static_cast<double>(feature->max_level)};
    auto given = parse_value(rule, entry.substr(equals + 1));
    int16_t& level = levels.at(static_cast<size_t>(feature - kFeatures.begin()));
    if (!given || level >= 0) return std::nullopt;
    level = static_cast<int16_t>(given->number);
  }
  for (size_t i = 0; i < levels.size(); ++i) {
    if (levels.at(i) < 0) levels.at(i) = kFeatures.at(i).max_level;
  }
  return levels;
}

bool serves_unstable_versions(const BrokerConfig& config) {
  const std::string* text = text_of(config.layers, "unstable.api.versions.enable");
  return text != nullptr && parse_value({.type = ConfigType::kBoolean}, *text).value_or(ConfigValue()).flag;
}

}  // namespace pelton::broker
