#include "broker/core/config/properties.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "broker/core/common/ascii.h"
#include "broker/core/config/config_value.h"
#include "reactor/base/java_properties.h"

namespace pelton::broker {
namespace {

// Variables of Kafka's start scripts and images, and what container platforms add: no settings.
constexpr std::array<std::string_view, 13> kForeignVariables = {
    "CLUSTER_ID", "DEBUG",    "GC_LOG_OPTS", "HEAP_OPTS", "HOME",        "JMX_OPTS", "JMX_PORT",
    "JVM_PERFORMANCE_OPTS",   "LOG4J_OPTS",  "MODE",      "OPTS",        "USER",     "VERSION"};
constexpr std::array<std::string_view, 5> kForeignPrefixes = {"LOG4J_", "SERVICE_", "PORT_", "JMX_",
                                                               "DEBUG_"};

bool foreign(std::string_view name) {
  return name.empty() || name == "PORT" || name == "KRAFT_CLUSTER_ID" ||
         std::ranges::count(kForeignVariables, name) > 0 ||
         std::ranges::any_of(kForeignPrefixes, [&](auto p) { return name.starts_with(p); });
}

}  // namespace

Result<std::vector<Setting>, std::string> parse_properties(std::string_view text,
                                                           std::string_view file) {
  auto properties = parse_java_properties(text);
  if (!properties) {
    return std::unexpected(fmt::format("{} line {}: {}", file, properties.error().line, properties.error().reason));
  }
  std::vector<Setting> settings;
  for (JavaProperty& property : *properties) {
    settings.push_back({.key = std::move(property.key),
                        .value = std::string(trimmed(property.value)),
                        .place = fmt::format("{} line {}", file, property.line)});
  }
  return settings;
}

std::string key_of_variable(std::string_view name) {
  std::string key;
  for (size_t i = 0; i < name.size();) {
    size_t run = name.find_first_not_of('_', i);
    run = (run == std::string_view::npos ? name.size() : run) - i;
    if (run == 0) {
      key.push_back(to_lower(name[i++]));
    } else {
      run = std::min<size_t>(run, 3);
      key.push_back(run == 1 ? '.' : run == 2 ? '_' : '-');
      i += run;
    }
  }
  return key;
}

std::optional<Setting> parse_environment(std::string_view variable) {
  constexpr std::string_view kPrefix = "KAFKA_";
  size_t equals = variable.find('=');
  if (!variable.starts_with(kPrefix) || equals == std::string_view::npos) return std::nullopt;
  std::string_view name = variable.substr(kPrefix.size(), equals - kPrefix.size());
  if (foreign(name)) return std::nullopt;
  Setting setting;
  setting.place = variable.substr(0, equals);
  setting.source = SettingSource::kEnvironment;
  setting.value = trimmed(variable.substr(equals + 1));
  setting.key = key_of_variable(name);
  return setting;
}

Result<Setting, std::string> parse_override(std::string_view argument) {
  size_t equals = argument.find('=');
  if (equals == std::string_view::npos || trimmed(argument.substr(0, equals)).empty()) {
    return std::unexpected(fmt::format("--override {}: expected key=value", argument));
  }
  return Setting{std::string(trimmed(argument.substr(0, equals))),
                 std::string(trimmed(argument.substr(equals + 1))), "--override", SettingSource::kOverride};
}

}  // namespace pelton::broker
