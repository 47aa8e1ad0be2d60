#include "broker/control/controller/feature_change.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "broker/control/controller/registration.h"
#include "broker/core/config/features.h"
#include "proto/messages/metadata_records.h"
#include "reactor/base/bytes.h"

namespace pelton::broker {
namespace {

// Levels of metadata.version that brought records which the level before cannot read.
constexpr auto kLevelsWithNewRecords = std::to_array<int16_t>({7, 8, 11, 13, 14, 15, 17, 23, 30, 32, 33});

// These features have no effect on a single node, but `kafka-features.sh --release-version` names them with the others.
constexpr std::string_view kKraftVersionName = "kraft.version";
constexpr std::string_view kEligibleLeadersName = "eligible.leader.replicas.version";

bool loses_records(int16_t from, int16_t to) {
  return std::ranges::any_of(kLevelsWithNewRecords, [&](int16_t level) { return level > to && level <= from; });
}

int16_t level_of(const CatalogReplay& state, std::string_view feature) {
  if (feature == kKraftVersionName) {
    // The level is in a control record, after the record's version.
    const std::vector<uint8_t>& record = state.kraft_version();
    return record.size() < 2 * sizeof(int16_t) ? int16_t{0} : load_be<int16_t>(record.data() + sizeof(int16_t));
  }
  auto found = state.features().find(feature);
  return found == state.features().end() ? int16_t{0} : found->second;
}

// `feature` is null for metadata.version.
std::string check(const Feature* feature, int16_t current, int16_t level, UpgradeType type) {
  int16_t min_level = feature != nullptr ? int16_t{0} : kMinMetadataVersion;
  int16_t max_level = feature != nullptr ? feature->max_level : kMetadataVersion;
  if (level < min_level || level > max_level) {
    return fmt::format("this broker supports levels {} to {}", min_level, max_level);
  }
  if (level > current && type != UpgradeType::kUpgrade) return "a downgrade cannot raise the level";
  if (level >= current) return {};
  if (type == UpgradeType::kUpgrade) return "an upgrade cannot lower the level";
  if (feature != nullptr || !loses_records(current, level)) return {};
  return type == UpgradeType::kSafeDowngrade ? "the downgrade might lose metadata"
                                             : "a downgrade that loses metadata is not supported";
}

}  // namespace

std::string plan_feature_change(const CatalogReplay& state, std::string_view feature, int16_t level,
                                UpgradeType type, MetadataRecords& records) {
  if (type < UpgradeType::kUpgrade || type > UpgradeType::kUnsafeDowngrade) {
    return fmt::format("feature {}: unknown upgrade type", feature);
  }
  int16_t current = level_of(state, feature);
  if (feature == kKraftVersionName || feature == kEligibleLeadersName) {
    if (level == current) return {};
    return fmt::format("a single node does not use {} and keeps it at level {}; change the other features by name",
                       feature, current);
  }
  const Feature* known = std::ranges::find(kFeatures, feature, &Feature::name);
  if (known == kFeatures.end()) {
    if (feature != kMetadataVersionFeature) return fmt::format("this broker does not support feature {}", feature);
    known = nullptr;
  }
  std::string wrong = check(known, current, level, type);
  if (!wrong.empty()) return fmt::format("cannot change {} from level {} to {}: {}", feature, current, level, wrong);
  if (level == current) return {};
  proto::FeatureLevelRecord record;
  record.name = feature;
  record.feature_level = level;
  records.add(record);
  return {};
}

void plan_initial_features(const BrokerConfig& config, MetadataRecords& records) {
  FeatureLevels levels = parse_feature_levels(config.format_features).value_or(FeatureLevels{});
  for (size_t i = 0; i < kFeatures.size(); ++i) {
    if (levels.at(i) == 0) continue;
    records.add(proto::FeatureLevelRecord{.name = kFeatures.at(i).name, .feature_level = levels.at(i)});
  }
}

void plan_feature_upgrade(const CatalogReplay& state, const BrokerConfig& config, MetadataRecords& records) {
  const BrokerRegistration* registration = state.broker(config.node_id);
  if (registration == nullptr || registrant_of(*registration) != Registrant::kPeltonWithoutFeatures) return;
  FeatureLevels levels = parse_feature_levels(config.format_features).value_or(FeatureLevels{});
  for (size_t i = 0; i < kFeatures.size(); ++i) {
    const Feature& feature = kFeatures.at(i);
    if (!feature.basic || level_of(state, feature.name) > 0 || levels.at(i) == 0) continue;
    // A directory from an older Apache Kafka must stay readable for that release.
    if (level_of(state, kMetadataVersionFeature) < feature.metadata_version) continue;
    records.add(proto::FeatureLevelRecord{.name = feature.name, .feature_level = levels.at(i)});
  }
}

}  // namespace pelton::broker
