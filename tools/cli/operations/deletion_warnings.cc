#include "tools/cli/operations/deletion_warnings.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "client/admin/own_settings.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/deletion_count.h"

namespace pelton::cli {
namespace {

using client::ConfigResourceType;
using client::ConfigSource;

struct SettingsChange {
  SettingValues before;
  SettingValues after;
  client::Error unknown_retention{};  // It is set if `after` lacks the retention time that a topic will inherit.
};

bool may_delete_records(const client::ConfigResource& resource, const client::ConfigChanges& changes) {
  return std::ranges::any_of(changes, [&](const auto& change) {
    const std::string_view name = change.first;
    if (resource.type == ConfigResourceType::kTopic) return can_delete_records(name);
    return resource.type == ConfigResourceType::kBroker && name.starts_with(kDefaultPrefix) &&
           can_delete_records(name.substr(kDefaultPrefix.size()));
  });
}

client::Expected<SettingsChange> read_own_change(client::Admin& admin, client::ConfigResource resource,
                                                 const client::ConfigChanges& changes) {
  ConfigSource level = resource.type == ConfigResourceType::kTopic ? ConfigSource::kTopic : ConfigSource::kBroker;
  // The description of the brokers' defaults has only the dynamic values, so one broker stands for all.
  if (resource.name.empty()) {
    level = ConfigSource::kBrokerDefaults;
    const auto ids = admin.list_brokers();
    if (!ids) return ids.error();
    if (!ids->empty()) resource.name = std::to_string(ids->front());
  }
  const auto synonyms = admin.describe_config_synonyms(resource);
  if (!synonyms) return synonyms.error();
  return SettingsChange{values_after(*synonyms, level, {}), values_after(*synonyms, level, changes)};
}

// A topic's synonyms omit a retention time that the brokers have in hours or minutes.
client::Expected<SettingsChange> read_settings_change(client::Admin& admin, const client::ConfigResource& resource,
                                                      const client::ConfigChanges& changes) {
  auto change = read_own_change(admin, resource, changes);
  if (!change || resource.type != ConfigResourceType::kTopic || change->after.contains("retention.ms")) return change;
  auto defaults = read_own_change(admin, {ConfigResourceType::kBroker, ""}, {});
  change->unknown_retention = defaults.error();
  if (defaults) change->after["retention.ms"] = defaults->before["log.retention.ms"];
  return change;
}

SettingValues with_broker_defaults(SettingValues own, const SettingValues& defaults) {
  for (const auto& [name, value] : defaults) {
    if (name.starts_with(kDefaultPrefix)) own.emplace(name.substr(kDefaultPrefix.size()), value);
  }
  return own;
}

client::Expected<DeletionCounts> count_by_topic(client::Admin& admin, const client::ConfigResource& resource,
                                                const client::ConfigChanges& changes) {
  const auto change = read_settings_change(admin, resource, changes);
  if (!change) return change.error();
  if (change->unknown_retention) return change->unknown_retention;
  const bool is_topic = resource.type == ConfigResourceType::kTopic;
  const auto topics = is_topic ? admin.describe_topics({resource.name}) : admin.list_topics();
  if (!topics) return topics.error();
  if (is_topic) return count_deleted_records(admin, *topics, new_deletion(change->before, change->after));
  std::vector<std::string> names;
  for (const client::TopicDescription& topic : *topics) names.push_back(topic.name);
  // The topics for which the change has the same effect share their requests.
  std::map<NewDeletion, std::vector<client::TopicDescription>> alike;
  auto topic = topics->begin();
  auto add = [&](const std::string&, const client::Expected<std::vector<client::ConfigEntry>>& entries) {
    if (!entries) return entries.error();
    const SettingValues own = client::detail::own_topic_settings(*entries);
    alike[new_deletion(with_broker_defaults(own, change->before), with_broker_defaults(own, change->after))].push_back(
        *topic++);
    return client::Error();
  };
  if (client::Error error = admin.visit_configs(ConfigResourceType::kTopic, names, add)) return error;
  DeletionCounts counts;
  for (const auto& [deletion, affected] : alike) {
    auto more = count_deleted_records(admin, affected, deletion);
    if (!more) return more.error();
    counts.merge(*more);
  }
  return counts;
}

}  // namespace

SettingValues deletion_warnings(client::Admin& admin, const client::ConfigResource& resource,
                                const client::ConfigChanges& changes) {
  if (!may_delete_records(resource, changes)) return {};
  const auto change = read_settings_change(admin, resource, changes);
  if (!change) return {};
  if (resource.type != ConfigResourceType::kTopic) return default_deletion_warnings(change->before, change->after);
  SettingValues warnings = topic_deletion_warnings(resource.name, change->before, change->after);
  if (change->unknown_retention && changes.contains("retention.ms"))
    warnings["retention.ms"] = "retention.ms changes to the brokers' default, so older records may be deleted";
  return warnings;
}

std::string deletion_estimate(client::Admin& admin, const client::ConfigResource& resource,
                              const client::ConfigChanges& changes) {
  if (!may_delete_records(resource, changes)) return {};
  // A change that the cluster will reject deletes nothing.
  if (const auto error = admin.validate_alter_configs(resource, changes); error && !error.retriable()) return {};
  const auto counts = count_by_topic(admin, resource, changes);
  if (!counts) return fmt::format("This may delete records, which cannot be counted: {}.", counts.error().message());
  if (counts->empty()) return {};
  DeletionCount sum;
  for (const auto& [topic, count] : *counts) {
    sum.deleted += count.deleted;
    sum.records += count.records;
    sum.is_upper_bound |= count.is_upper_bound;
  }
  const auto worst = std::ranges::max_element(*counts, {}, [](const auto& entry) { return entry.second.deleted; });
  return fmt::format("This deletes {} {} of the {} of topic {}{}.", sum.is_upper_bound ? "up to" : "about", sum.deleted,
                     count_text(static_cast<size_t>(sum.records), "record"), worst->first,
                     counts->size() == 1 ? "" : " and " + count_text(counts->size() - 1, "other topic"));
}

}  // namespace pelton::cli
