#include "broker/core/config/settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include "broker/core/common/ascii.h"
#include "broker/core/config/file_text.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/misplaced_secret.h"

namespace pelton::broker {
namespace {

bool is_broker_key(std::string_view name) { return find_broker_key(without_listener(name)) != nullptr; }

// Kubernetes and Docker links define variables such as KAFKA_UI_PORT=tcp://10.0.0.1:80 for every service.
bool is_service_link(std::string_view variable) {
  std::string_view name = variable.substr(0, variable.find('='));
  constexpr std::string_view kPort = "_PORT_";
  size_t port = name.find(kPort);
  bool numbered = port != std::string_view::npos && name.find_first_of("0123456789", port) == port + kPort.size();
  return numbered || name.ends_with("_SERVICE_HOST") || name.contains("_SERVICE_PORT") ||
         (name.ends_with("_PORT") && variable.contains("://"));
}

std::optional<Setting> cluster_id_setting(std::string_view variable) {
  constexpr std::string_view kPrefix = "CLUSTER_ID=";
  if (!variable.starts_with(kPrefix) || variable == kPrefix) return std::nullopt;
  return Setting{.key = std::string(kClusterIdKey),
                 .value = std::string(variable.substr(kPrefix.size())),
                 .place = "CLUSTER_ID",
                 .source = SettingSource::kEnvironment};
}

// CLUSTER_ID is weaker than the key in any source.
void add_cluster_id(const ConfigSources& sources, Settings& settings) {
  for (const std::string& variable : sources.environment) {
    if (std::optional<Setting> setting = cluster_id_setting(variable)) settings.try_emplace(setting->key, *setting);
  }
}

// A shell script that is passed as the file has lines such as `export KAFKA_LOG_DIRS=/data`.
void remove_export(Setting& setting) {
  if (setting.key != "export") return;
  if (auto assignment = parse_override(setting.value)) {
    setting.key = std::move(assignment->key);
    setting.value = std::move(assignment->value);
  }
}

class SettingsMerger {
 public:
  explicit SettingsMerger(ConfigFindings& findings) : findings_(findings) {}

  // Returns false if the file is rejected.
  bool add_file(std::string_view bytes, std::string_view file) {
    auto text = decode_config_file(bytes, file);
    auto parsed = text ? parse_properties(*text, file) : std::unexpected(text.error());
    if (!parsed) {
      findings_.errors.push_back(parsed.error());
      return false;
    }
    std::ranges::for_each(*parsed, remove_export);
    add_source(std::move(*parsed));
    bool sets_any = std::ranges::any_of(settings_, [](const auto& entry) { return is_broker_key(entry.first); });
    if (!file.empty() && !sets_any) {
      findings_.notices.push_back(fmt::format(
          "{}: the file sets nothing, because it contains no known key; check that it is the intended file", file));
    }
    return true;
  }

  // KAFKA_CFG_X is the form of Bitnami's image. KAFKA_X overrides it, in any order of the environment.
  void add_environment(const std::vector<std::string>& environment) {
    constexpr std::string_view kCfgPrefix = "KAFKA_CFG_";
    for (bool with_prefix : {true, false}) {
      for (const std::string& variable : environment) {
        if (variable.starts_with(kCfgPrefix) != with_prefix || is_service_link(variable)) continue;
        auto setting = parse_environment(with_prefix ? "KAFKA_" + variable.substr(kCfgPrefix.size()) : variable);
        if (!setting) continue;
        setting->place = variable.substr(0, variable.find('='));
        put(std::move(*setting), "this value");
      }
    }
  }

  void add_overrides(const std::vector<std::string>& arguments) {
    std::vector<Setting> parsed;
    for (const std::string& argument : arguments) {
      if (auto setting = parse_override(argument)) {
        parsed.push_back(std::move(*setting));
      } else if (may_be_misplaced_secret(argument)) {
        findings_.errors.push_back(
            fmt::format("--override number {}: expected key=value; the argument is not shown "
                        "because it may hold a password",
                        &argument - arguments.data() + 1));
      } else {
        findings_.errors.push_back(setting.error());
      }
    }
    add_source(std::move(parsed));
  }

  Settings take() { return std::move(settings_); }

 private:
  // Within one source, the exact spelling of a key overrides other spellings, because Apache Kafka reads only that one.
  void add_source(std::vector<Setting> source) {
    std::vector<Setting> exact;
    std::vector<std::string> respelled;
    for (Setting& setting : source) {
      std::string key = standard_spelling(setting.key);
      if (key == setting.key || !is_broker_key(key)) {
        exact.push_back(std::move(setting));
        continue;
      }
      findings_.notices.push_back(fmt::format("{}: {} is read as {}; use that spelling, which Apache Kafka requires",
                                              setting.place, setting.key, key));
      setting.key = key;
      respelled.push_back(std::move(key));
      put(std::move(setting), "the later value");
    }
    for (Setting& setting : exact) {
      bool replaces_respelled = std::ranges::count(respelled, setting.key) > 0;
      put(std::move(setting), replaces_respelled ? "this value" : "the later value");
    }
  }

  void put(Setting setting, std::string_view winner) {
    std::string key = setting.key;
    const Setting* earlier = find_setting(settings_, key);
    if (earlier != nullptr && earlier->source == setting.source) {
      std::string_view name = may_be_misplaced_secret(key) ? kHidden : key;
      findings_.notices.push_back(
          fmt::format("{}: {} is already set ({}); {} is used", setting.place, name, earlier->place, winner));
    }
    settings_.insert_or_assign(std::move(key), std::move(setting));
  }

  ConfigFindings& findings_;
  Settings settings_;
};

}  // namespace

MergedSettings merge_settings(const ConfigSources& sources, ConfigFindings& findings) {
  SettingsMerger merger(findings);
  bool accepted = merger.add_file(sources.file_text, sources.file_name);
  merger.add_environment(sources.environment);
  merger.add_overrides(sources.overrides);
  MergedSettings merged{.settings = merger.take(), .file_rejected = !accepted};
  add_cluster_id(sources, merged.settings);
  return merged;
}

Settings literal_settings(const ConfigSources& sources) {
  Settings settings;
  auto put = [&](const Setting& setting) { settings.insert_or_assign(setting.key, setting); };
  if (auto parsed = parse_properties(sources.file_text, sources.file_name)) std::ranges::for_each(*parsed, put);
  for (const std::string& variable : sources.environment) {
    if (auto setting = parse_environment(variable)) put(*setting);
  }
  for (const std::string& argument : sources.overrides) {
    if (auto setting = parse_override(argument)) put(*setting);
  }
  add_cluster_id(sources, settings);
  return settings;
}

std::string standard_spelling(std::string_view name) {
  std::string key(name);
  // Text copied from a web page can contain no-break and zero-width spaces.
  for (std::string_view invisible : {"\xC2\xA0", "\xE2\x80\x8B"}) {
    for (size_t at = key.find(invisible); at != std::string::npos; at = key.find(invisible, at)) {
      key.erase(at, invisible.size());
    }
  }
  key = ascii_lowercase(key);
  if (key.contains('.')) return key;
  std::ranges::replace(key, '-', '_');
  constexpr std::string_view kCfgPrefix = "kafka_cfg_";
  if (key.starts_with(kCfgPrefix)) return key_of_variable(std::string_view(key).substr(kCfgPrefix.size()));
  std::string whole = key_of_variable(key);
  // Some keys themselves begin with "kafka.".
  return whole.starts_with("kafka.") && !is_broker_key(whole) ? whole.substr(whole.find('.') + 1) : whole;
}

const Setting* find_setting(const Settings& settings, std::string_view key) {
  auto found = settings.find(key);
  return found == settings.end() ? nullptr : &found->second;
}

}  // namespace pelton::broker
