#include "tools/cli/rules/retention_change.h"

#include <gtest/gtest.h>

namespace pelton::cli {
namespace {

TEST(RetentionChange, Topics) {
  SettingValues before{{"retention.ms", "5000"},
                       {"retention.bytes", "-1"},
                       {"cleanup.policy", "delete"},
                       {"local.retention.ms", "4000"},
                       {"remote.storage.enable", "true"}};
  auto count = [&](const SettingValues& changes) { return topic_deletion_warnings("t", before, changes).size(); };
  EXPECT_EQ(topic_deletion_warnings("t", before, {{"retention.ms", "600"}}).at("retention.ms"),
            "retention.ms changes from 5000 to 600, so older records will be deleted from topic 't'");
  EXPECT_EQ(count({{"retention.bytes", "500"}}), 1U);
  EXPECT_EQ(count({{"cleanup.policy", "compact"}}), 1U);
  EXPECT_EQ(count({{"remote.storage.enable", "false"}}), 1U);
  EXPECT_EQ(count({{"retention.ms", "5000"}, {"local.retention.ms", "1"}}), 0U);
  EXPECT_EQ(count({{"retention.ms", "-1"}, {"retention.bytes", "-1"}}), 0U);
  before["cleanup.policy"] = "compact";
  EXPECT_EQ(count({{"retention.ms", "600"}}), 0U);
  EXPECT_EQ(count({{"retention.ms", "600"}, {"cleanup.policy", "compact,delete"}}), 2U);
}

TEST(RetentionChange, BrokerDefaults) {
  SettingValues before{{"log.retention.hours", "1"}};
  EXPECT_EQ(default_deletion_warnings(before, {{"log.retention.ms", "3600000"}}).size(), 0U);
  EXPECT_EQ(default_deletion_warnings(before, {{"log.retention.ms", "3599999"}}).size(), 1U);
  before["log.retention.minutes"] = "1";
  EXPECT_EQ(default_deletion_warnings(before, {{"log.retention.ms", "60000"}}).size(), 0U);
  before["log.retention.ms"] = "-1";
  EXPECT_EQ(default_deletion_warnings(before, {{"log.retention.ms", "60000"}}).size(), 1U);
}

}  // namespace
}  // namespace pelton::cli
