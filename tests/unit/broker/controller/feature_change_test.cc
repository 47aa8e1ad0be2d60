#include "broker/control/controller/feature_change.h"

#include <gtest/gtest.h>

#include "broker/control/controller/registration.h"
#include "broker/core/config/features.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker::feature_change_test {
namespace {

using enum UpgradeType;

class FeatureChangeTest : public ::testing::Test {
 protected:
  explicit FeatureChangeTest(int16_t level = kMetadataVersion) {
    MetadataRecords records;
    records.add(proto::FeatureLevelRecord{.name = kMetadataVersionFeature, .feature_level = level});
    apply(records);
  }

  void apply(const MetadataRecords& records) {
    for (size_t i = 0; i < records.count(); ++i) ASSERT_TRUE(state.apply(records.value(i), 0).has_value());
  }

  // Whether it may be made; then it is.
  bool change(int16_t level, UpgradeType type, std::string_view feature = kMetadataVersionFeature) {
    MetadataRecords records;
    bool may = plan_feature_change(state, feature, level, type, records).empty();
    EXPECT_TRUE(may || records.empty());
    recorded = records.count();
    apply(records);
    return may;
  }
  void upgrade_from_first_release() {
    std::vector<proto::RegisterBrokerRecord::BrokerFeature> features{
        {kMetadataVersionFeature, kMinMetadataVersion, kMetadataVersion}};
    BrokerConfig config;
    proto::RegisterBrokerRecord registration;
    registration.broker_id = proto::BrokerId(config.node_id);
    registration.features = features;
    MetadataRecords registered;
    registered.add(registration);
    apply(registered);
    MetadataRecords records;
    plan_feature_upgrade(state, config, records);
    apply(records);
  }
  int16_t level() { return state.features().at(std::string(kMetadataVersionFeature)); }

  CatalogReplay state{1, BrokerConfig{}};
  size_t recorded = 0;
};

struct OldLevelTest : FeatureChangeTest {
  OldLevelTest() : FeatureChangeTest(20) {}
};

TEST_F(FeatureChangeTest, TheSameLevelIsNoChange) {
  for (UpgradeType type : {kUpgrade, kSafeDowngrade, kUnsafeDowngrade}) {
    EXPECT_TRUE(change(kMetadataVersion, type));
    EXPECT_EQ(recorded, 0u);
  }
}

TEST_F(FeatureChangeTest, ADowngradeThatLosesRecordsIsRefused) {
  for (UpgradeType type : {kUpgrade, kSafeDowngrade, kUnsafeDowngrade}) {
    EXPECT_FALSE(change(kMetadataVersion - 1, type));
    EXPECT_FALSE(change(kMinMetadataVersion, type));
  }
}

TEST_F(FeatureChangeTest, WhatIsNotSupported) {
  EXPECT_FALSE(change(kMetadataVersion + 1, kUpgrade));
  EXPECT_FALSE(change(kMinMetadataVersion - 1, kUnsafeDowngrade));
  EXPECT_FALSE(change(0, kSafeDowngrade));
  EXPECT_FALSE(change(kMetadataVersion, static_cast<UpgradeType>(0)));
  EXPECT_FALSE(change(kMetadataVersion, static_cast<UpgradeType>(4)));
  EXPECT_FALSE(change(1, kUpgrade, "kraft.version"));
  EXPECT_FALSE(change(3, kUpgrade, "share.version"));
  EXPECT_FALSE(change(2, kUpgrade, "group.version"));
  EXPECT_FALSE(change(-1, kSafeDowngrade, "group.version"));
}

TEST_F(FeatureChangeTest, OtherFeaturesGoUpAndDown) {
  EXPECT_TRUE(change(2, kUpgrade, "transaction.version"));
  EXPECT_FALSE(change(1, kUpgrade, "transaction.version"));
  EXPECT_TRUE(change(1, kSafeDowngrade, "transaction.version"));
  EXPECT_EQ(state.features().at("transaction.version"), 1);
  EXPECT_TRUE(change(0, kSafeDowngrade, "transaction.version"));
  EXPECT_FALSE(state.features().contains("transaction.version"));
}

TEST_F(FeatureChangeTest, InitialLevelsFollowTheConfiguration) {
  MetadataRecords records;
  plan_initial_features({.format_features = "transaction.version=1, group.version=0"}, records);
  apply(records);
  EXPECT_EQ(state.features().at("transaction.version"), 1);
  EXPECT_FALSE(state.features().contains("group.version"));
  EXPECT_EQ(state.features().at("share.version"), 2);
  EXPECT_EQ(state.features().at("streams.version"), 1);
}

TEST_F(FeatureChangeTest, ADirectoryWithoutFeaturesGetsOnlyTheBasicOnes) {
  upgrade_from_first_release();
  EXPECT_EQ(state.features().at("transaction.version"), 2);
  EXPECT_EQ(state.features().at("group.version"), 1);
  EXPECT_FALSE(state.features().contains("share.version"));
  EXPECT_FALSE(state.features().contains("streams.version"));
}

TEST_F(OldLevelTest, GetsNoFeatureThatItsApacheKafkaLacks) {
  upgrade_from_first_release();
  EXPECT_EQ(state.features().size(), 1u);
}

TEST(FeatureLevels, RejectsBadText) {
  EXPECT_EQ(parse_feature_levels(""), (FeatureLevels{1, 2, 1, 2}));
  for (const char* text : {"group.version", "group.version=2", "group.version=-1", "group.version=", "share.version=3",
                           "kraft.version=1", "group.version=0,group.version=1"}) {
    EXPECT_FALSE(parse_feature_levels(text)) << text;
  }
}

TEST_F(OldLevelTest, GoesUpAndIsKept) {
  EXPECT_FALSE(change(21, kSafeDowngrade));
  EXPECT_TRUE(change(21, kUpgrade));
  EXPECT_EQ(recorded, 1u);
  EXPECT_EQ(level(), 21);
}

TEST_F(OldLevelTest, GoesDownToLevelsWithTheSameRecords) {
  EXPECT_FALSE(change(19, kUpgrade));
  EXPECT_TRUE(change(19, kSafeDowngrade));
  EXPECT_TRUE(change(17, kUnsafeDowngrade));
  EXPECT_FALSE(change(16, kUnsafeDowngrade)) << "level 17 brought directories of partitions";
  EXPECT_EQ(level(), 17);
}

}  // namespace
}  // namespace pelton::broker::feature_change_test
