#include "broker/core/config/effective_settings.h"

#include <string_view>
#include <utility>

#include "broker/core/config/describe.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/providers.h"
#include "broker/core/config/url_text.h"

namespace pelton::broker {
namespace {

std::string static_origin(const BrokerConfig& config, std::string_view key) {
  auto place = config.places.find(key);
  // The loader stores node.id and broker.id together if either is set.
  if (place == config.places.end()) place = config.places.find(key == "node.id" ? "broker.id" : "node.id");
  return place != config.places.end() ? place->second : "static configuration";
}

std::string setting_origin(const BrokerConfig& config, std::string_view key) {
  if (config.layers.dynamic_broker.contains(key)) return "dynamic, this broker";
  if (config.layers.dynamic_default.contains(key)) return "dynamic, all brokers";
  return config.layers.from_files.contains(key) ? static_origin(config, key) : "default";
}

// DescribeConfigs hides every provider key, because a parameter of another provider could be a password.
bool is_public_provider_key(std::string_view key) {
  return is_provider_key(key) && (!key.contains(".param.") || key.ends_with(".param.allowed.paths") ||
                                  key.ends_with(".param.allowlist.pattern"));
}

// Returns the key that takes precedence over `key`, as log.retention.ms does over log.retention.hours.
std::string_view stronger_synonym(const BrokerConfig& config, std::string_view key) {
  for (std::string_view synonym : spellings_of(key)) {
    if (synonym == key) break;
    if (text_of(config.layers, synonym) != nullptr) return synonym;
  }
  return {};
}

}  // namespace

std::vector<EffectiveSetting> effective_settings(const BrokerConfig& config, ProviderValues provider_values) {
  std::vector<EffectiveSetting> settings;
  for (DescribedConfig& described : describe_broker(config)) {
    const BrokerKey* key = find_broker_key(without_listener(described.name));
    EffectiveSetting setting{.key = std::string(described.name),
                             .value = std::move(described.value),
                             .origin = setting_origin(config, described.name),
                             .is_default = text_of(config.layers, described.name) == nullptr};
    setting.is_hidden = described.sensitive && !setting.is_default && !is_public_provider_key(setting.key);
    if (described.sensitive && !setting.is_default)
      setting.value = setting.is_hidden ? kHidden : std::string_view(*text_of(config.layers, setting.key));
    bool may_show_provided = provider_values == ProviderValues::kShow && !setting.key.ends_with(".url");
    if (setting.origin.contains(kProviderMark) && !may_show_provided) {
      setting.is_hidden = true;
      setting.value = kHidden;
    }
    if (setting.value) setting.value = value_without_url_secrets(setting.key, *setting.value);
    setting.is_ignored = key != nullptr ? !key->acts_in(config.cluster) : !is_provider_key(described.name);
    if (std::string_view synonym = stronger_synonym(config, described.name); !synonym.empty()) {
      setting.origin.append("; overridden by ").append(synonym);
    }
    settings.push_back(std::move(setting));
  }
  return settings;
}

}  // namespace pelton::broker
