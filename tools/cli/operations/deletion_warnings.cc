#include "tools/cli/operations/deletion_warnings.h"

#include <string>
#include <utility>
#include <vector>

namespace pelton::cli {
namespace {

// Values that are already present take precedence.
void add_setting_values(SettingValues& values, const std::vector<client::ConfigEntry>& entries) {
  for (const client::ConfigEntry& entry : entries) {
    if (entry.value) values.emplace(entry.name, *entry.value);
  }
}

// The description of the brokers' defaults has only the dynamic values, so one broker supplies the others.
void add_static_defaults(client::Admin& admin, SettingValues& values) {
  const auto ids = admin.list_brokers();
  if (!ids || ids->empty()) return;
  auto entries = admin.describe_configs({client::ConfigResourceType::kBroker, std::to_string(ids->front())});
  if (!entries) return;
  std::erase_if(*entries,
                [](const client::ConfigEntry& entry) { return entry.source == client::ConfigSource::kBroker; });
  add_setting_values(values, *entries);
}

}  // namespace

SettingValues deletion_warnings(client::Admin& admin, const client::ConfigResource& resource,
                                const std::vector<client::ConfigEntry>& entries, const client::ConfigChanges& changes) {
  SettingValues before;
  add_setting_values(before, entries);
  SettingValues after;
  for (const auto& [name, value] : changes) {
    if (value) after[name] = *value;
  }
  if (resource.type == client::ConfigResourceType::kTopic) return topic_deletion_warnings(resource.name, before, after);
  if (resource.type != client::ConfigResourceType::kBroker) return {};
  add_static_defaults(admin, before);
  return default_deletion_warnings(std::move(before), after);
}

}  // namespace pelton::cli
