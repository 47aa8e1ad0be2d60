// The rules of a change of a finalized feature's level (KIP-584, KIP-778), with Apache Kafka's codes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"

namespace pelton::broker {

// As requests name it.
enum class UpgradeType : int8_t { kUpgrade = 1, kSafeDowngrade = 2, kUnsafeDowngrade = 3 };

// Adds the record that makes the change, none when the level is what it is. Returns why it may not be made
// (INVALID_UPDATE_VERSION); empty when it may.
std::string plan_feature_change(const CatalogReplay& state, std::string_view feature, int16_t level,
                                UpgradeType type, MetadataRecords& records);

// Adds the levels of pelton.format.features for a new directory.
void plan_initial_features(const BrokerConfig& config, MetadataRecords& records);

// Adds the levels of the basic features in a directory that a release without features served last. The new
// registration must be in the same batch, because it is the record that this has happened.
void plan_feature_upgrade(const CatalogReplay& state, const BrokerConfig& config, MetadataRecords& records);

}  // namespace pelton::broker
