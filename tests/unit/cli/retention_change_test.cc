#include "tools/cli/rules/retention_change.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>

namespace pelton::cli {
namespace {

using enum client::ConfigSource;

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
  client::ConfigSynonyms synonyms;
  auto add = [&](const char* name, const char* value, client::ConfigSource source) {
    auto& levels = synonyms["log.retention.ms"];
    levels.insert(levels.begin(), {name, value, source});
  };
  auto count = [&](const std::optional<std::string>& value) {
    return default_deletion_warnings(values_after(synonyms, kBrokerDefaults, {}),
                                     values_after(synonyms, kBrokerDefaults, {{"log.retention.ms", value}}))
        .size();
  };
  synonyms["log.retention.hours"] = {{"log.retention.hours", "1", kStatic}};
  EXPECT_EQ(count("3600000"), 0U);
  EXPECT_EQ(count("3599999"), 1U);
  add("log.retention.minutes", "1", kStatic);
  EXPECT_EQ(count("60000"), 0U);
  EXPECT_EQ(count(std::nullopt), 0U);
  add("log.retention.ms", "-1", kBrokerDefaults);
  EXPECT_EQ(count("60000"), 1U);
  EXPECT_EQ(count(std::nullopt), 1U) << "the static minute applies again";
  add("log.retention.ms", "5", kBroker);
  EXPECT_EQ(count("60000"), 1U) << "other brokers may lack this broker's own value";
}

TEST(RetentionChange, NewRulesOfDeletion) {
  const SettingValues week{{"retention.ms", "604800000"}, {"retention.bytes", "-1"}, {"cleanup.policy", "delete"}};
  auto with = [&](SettingValues changes) {
    changes.insert(week.begin(), week.end());
    return changes;
  };
  EXPECT_EQ(new_deletion(week, with({{"retention.ms", "7"}})), NewDeletion{.max_age_ms = 7});
  EXPECT_EQ(new_deletion(week, with({{"retention.bytes", "0"}})), NewDeletion{.max_bytes = 0});
  EXPECT_EQ(new_deletion(week, with({{"retention.ms", "-1"}, {"local.retention.ms", "7"}})), NewDeletion());
  const SettingValues compact = with({{"cleanup.policy", "compact"}});
  EXPECT_EQ(new_deletion(week, compact), NewDeletion{.compacts = true});
  EXPECT_EQ(new_deletion(compact, week), NewDeletion{.max_age_ms = 604'800'000});
  EXPECT_EQ(new_deletion(compact, with({{"cleanup.policy", "compact"}, {"retention.ms", "7"}})), NewDeletion());
  EXPECT_EQ(new_deletion(with({{"remote.storage.enable", "true"}}), week), NewDeletion{.drops_remote = true});
}

}  // namespace
}  // namespace pelton::cli
