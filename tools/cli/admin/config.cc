// The config commands read and change the settings of a topic, a group, a broker or all brokers.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/printable.h"
#include "tools/cli/admin/admin_commands.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/operations/deletion_warnings.h"
#include "tools/cli/rules/name_warnings.h"
#include "tools/cli/rules/whole_number.h"

namespace pelton::cli {
namespace {

using client::ConfigEntry;
using client::ConfigResourceType;
using client::ConfigSource;
using ConfigEntries = std::vector<ConfigEntry>;

struct ConfigTarget {
  client::ConfigResource resource;
  ConfigSource own_source = ConfigSource::kUnknown;  // The source of the settings that are set on the target itself.
  std::string text;
  std::string_view protected_by;  // The resource whose ACLs apply.
};

ConfigTarget read_config_target(Arguments& arguments) {
  arguments.exclusive({"--topic", "--group", "--broker", "--broker-defaults", "--broker-logger"});
  if (std::string name = arguments.text("--topic"); !name.empty()) {
    return {{ConfigResourceType::kTopic, name}, ConfigSource::kTopic, "topic " + name, "the topic"};
  }
  if (std::string name = arguments.text("--group"); !name.empty()) {
    return {{ConfigResourceType::kGroup, name}, ConfigSource::kGroup, "group " + name, "the group"};
  }
  if (auto number = arguments.number("--broker", 0, INT32_MAX)) {
    std::string id = std::to_string(*number);
    return {{ConfigResourceType::kBroker, id}, ConfigSource::kBroker, "broker " + id, "the cluster"};
  }
  if (auto number = arguments.number("--broker-logger", 0, INT32_MAX)) {
    std::string id = std::to_string(*number);
    std::string text = "the loggers of broker " + id;
    return {{ConfigResourceType::kBrokerLogger, id}, ConfigSource::kBrokerLogger, text, "the cluster"};
  }
  if (!arguments.has("--broker-defaults")) {
    arguments.fail("one of --topic, --group, --broker, --broker-defaults and --broker-logger is required");
  }
  return {{ConfigResourceType::kBroker, ""}, ConfigSource::kBrokerDefaults, "the broker defaults", "the cluster"};
}

Error explain_config_error(client::Admin& admin, const Error& error, const ConfigTarget& target,
                           std::string_view operation) {
  // The request for a broker that is not listed went to another broker, which rejects the id.
  bool one_broker = target.own_source == ConfigSource::kBroker || target.own_source == ConfigSource::kBrokerLogger;
  if (one_broker && error.code() == ErrorCode::kInvalidRequest) {
    auto live = admin.list_brokers();
    if (live && std::ranges::count(*live, parse_integer(target.resource.name).value_or(-1)) == 0) {
      return {error.code(),
              fmt::format("broker {} is down or does not exist ({})", target.resource.name, error.message())};
    }
  }
  if (error.code() == ErrorCode::kUnknownTopicOrPartition) return no_such_topic(target.resource.name);
  return explain_denial(error, fmt::format("{} on {}", operation, target.protected_by));
}

std::string origin_text(ConfigSource source) {
  switch (source) {
    case ConfigSource::kTopic:
      return "topic";
    case ConfigSource::kGroup:
      return "group";
    case ConfigSource::kBroker:
      return "broker";
    case ConfigSource::kBrokerDefaults:
      return "broker-defaults";
    case ConfigSource::kBrokerLogger:
      return "broker-logger";
    case ConfigSource::kStatic:
      return "static";
    case ConfigSource::kDefault:
      return "default";
    default:
      return "unknown";
  }
}

const ConfigEntry* find_entry(const ConfigEntries& entries, const std::string& name) {
  auto entry = std::ranges::find(entries, name, &ConfigEntry::name);
  return entry == entries.end() ? nullptr : &*entry;
}

Error no_such_setting(const ConfigTarget& target, const std::string& name) {
  return {ErrorCode::kInvalidConfig, fmt::format("there is no setting '{}' for {}", name, target.text)};
}

Error run_config_get(Arguments& arguments) {
  ConfigTarget target = read_config_target(arguments);
  arguments.exclusive({"--name", "--all"});
  std::vector<std::string> names = arguments.texts("--name");
  // The word is not repeated in the message, because its value may be a password.
  if (std::ranges::any_of(names, [](const std::string& name) { return name.contains('='); })) {
    arguments.fail("a name cannot contain '='; 'pelton-cli config set' changes a setting");
  }
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto entries = admin->describe_configs(target.resource);
  if (!entries) return explain_config_error(*admin, entries.error(), target, "DescribeConfigs");
  for (const std::string& name : names) {
    if (find_entry(*entries, name) == nullptr) return no_such_setting(target, name);
  }
  std::string json;
  TableRows rows = {{"NAME", "ORIGIN", "VALUE"}};
  for (const ConfigEntry& entry : *entries) {
    bool selected = names.empty() ? entry.source != ConfigSource::kDefault : std::ranges::count(names, entry.name) > 0;
    if (!selected && !arguments.has("--all")) continue;
    json += JsonObject()
                .bytes("name", entry.name)
                .bytes("value", entry.value)
                .bytes("origin", origin_text(entry.source))
                .raw("sensitive", entry.sensitive ? "true" : "false")
                .raw("read_only", entry.read_only ? "true" : "false")
                .line();
    rows.push_back({entry.name, origin_text(entry.source), entry.sensitive ? "(hidden)" : entry.value.value_or("")});
  }
  return print(arguments.has("--json") ? json : table(rows));
}

client::ConfigChanges read_config_changes(Arguments& arguments) {
  Arguments::Pairs values = arguments.pairs("--add-config");
  client::ConfigChanges changes(values.begin(), values.end());
  if (arguments.has("--add-config-file")) {
    if (auto file = client::Properties::load(arguments.text("--add-config-file"))) {
      changes.insert(file->entries().begin(), file->entries().end());
    } else {
      arguments.fail(file.error().message());
    }
  }
  for (const std::string& name : arguments.texts("--delete-config")) {
    if (name.find_first_of("=,") != std::string::npos)
      arguments.fail("--delete-config takes one name, without a value");
    if (changes[name]) arguments.fail(fmt::format("{} cannot be both set and removed", name));
  }
  if (changes.empty()) arguments.fail("a NAME=VALUE or --delete-config is required");
  return changes;
}

// A broker stores settings with unknown names, because plug-ins may read them, so a misspelt name could go unnoticed.
std::vector<std::string> unknown_broker_settings(client::Admin& admin, client::ConfigResource broker,
                                                 const client::ConfigChanges& changes) {
  if (broker.name.empty()) {
    auto ids = admin.list_brokers();
    if (!ids || ids->empty()) return {};
    broker.name = std::to_string(ids->front());
  }
  auto known = admin.describe_configs(broker);
  if (!known) return {};
  std::vector<std::string> names;
  for (const auto& [name, value] : changes) {
    // A broker lists these settings only while they are set.
    bool is_unlisted = name.starts_with("listener.name.") || name == "leader.replication.throttled.rate" ||
                       name == "follower.replication.throttled.rate" ||
                       name == "replica.alter.log.dirs.io.max.bytes.per.second";
    if (value && !is_unlisted && find_entry(*known, name) == nullptr) names.push_back(name);
  }
  return names;
}

Error run_config_set(Arguments& arguments) {
  ConfigTarget target = read_config_target(arguments);
  client::ConfigChanges changes = read_config_changes(arguments);
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  bool is_broker = target.resource.type == ConfigResourceType::kBroker;
  auto unknown = is_broker ? unknown_broker_settings(*admin, target.resource, changes) : std::vector<std::string>();

  // Brokers accept the removal of a setting that is not set, or whose name is misspelt.
  auto before = admin->describe_configs(target.resource);
  if (!before && !arguments.has("--delete-config")) before = ConfigEntries();
  if (!before) return explain_config_error(*admin, before.error(), target, "AlterConfigs and DescribeConfigs");
  std::string done;
  for (const auto& [name, value] : changes) {
    const ConfigEntry* old = find_entry(*before, name);
    if (!value && old == nullptr && !is_broker) return no_such_setting(target, name);
    std::string line = fmt::format("Set {} for {}.", name, target.text);
    const char* action = "set";
    if (!value) {
      bool was_set = old != nullptr && old->source == target.own_source;
      action = was_set ? "removed" : "none";
      line = was_set ? fmt::format("Removed {} from {}.", name, target.text)
                     : fmt::format("{} was not set for {}.", name, target.text);
    }
    // The value is omitted, because it may be a password.
    done += arguments.has("--json") ? JsonObject().bytes("name", name).bytes("action", action).line()
                                    : printable(line) + '\n';
  }
  SettingValues warnings = deletion_warnings(*admin, target.resource, changes);
  const std::string loss = typed_at_prompt() ? deletion_estimate(*admin, target.resource, changes) : "";
  if (!loss.empty()) {
    // The warnings have the old and the new value, which reveal a wrong unit.
    for (const auto& [name, warning] : std::exchange(warnings, {})) report("warning: " + warning);
    if (Error error = confirm(arguments, loss)) return error;
  }
  if (Error error = admin->alter_configs(target.resource, changes)) {
    std::map<std::string, std::string> values;
    for (const auto& [name, value] : changes) values[name] = value.value_or("");
    return explain_config_error(*admin, with_number_advice(error, values), target, "AlterConfigs");
  }
  for (const std::string& name : unknown) {
    report(fmt::format("warning: the broker did not list a setting '{}' before; check the spelling", name));
  }
  if (target.resource.type == ConfigResourceType::kGroup) warnings[""] = name_warning("group", target.resource.name);
  for (const auto& [name, warning] : warnings) {
    if (!warning.empty()) report("warning: " + warning);
  }
  return print(done);
}

std::vector<Option> with_config_targets(std::vector<Option> options) {
  options.insert(options.begin(), {
                                      {"--topic", "TOPIC", "The settings of this topic."},
                                      {"--group", "GROUP", "The settings of this group."},
                                      {"--broker", "ID", "The settings of the broker with this node.id."},
                                      {"--broker-defaults", "", "The cluster's defaults for all brokers."},
                                      {"--broker-logger", "ID", "The log levels of the broker with this node.id."},
                                  });
  return options;
}

}  // namespace

Command config_get_command() {
  return {
      .name = "config get",
      .summary = "Show the settings of a topic, a group or a broker, with their origins.",
      .positional = "--name",
      .options = with_config_targets({
          {"--name", "NAME", "Show only this setting.", true},
          {"--all", "", "Also show the settings that have their built-in default."},
          {"--json", "", "Print each setting as a JSON object on one line."},
      }),
      .notes = "Example:\n  pelton-cli config get --topic orders retention.ms",
      .run = run_config_get,
  };
}

Command config_set_command() {
  return {
      .name = "config set",
      .summary = "Set or remove settings of a topic, a group or a broker.",
      .positional = "--add-config",
      .options = with_config_targets({
          {"--add-config", "NAME=VALUE", "Set one setting. The value may contain commas.", true},
          {"--add-config-file", "FILE", "Set the settings in this properties file. Use it for passwords."},
          {"--delete-config", "NAME", "Remove a setting, so that the inherited value applies.", true},
          kYesOption,
          kJsonLinesOption,
      }),
      .notes =
          "The changes are applied together, and other settings keep their values.\n"
          "At a shell's prompt, the command asks before a change that deletes existing records.\n\n"
          "Example:\n  pelton-cli config set --topic orders retention.ms=3600000 --delete-config segment.bytes",
      .run = run_config_set,
  };
}

}  // namespace pelton::cli
