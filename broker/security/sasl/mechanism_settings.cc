#include "broker/security/sasl/mechanism_settings.h"

#include <fmt/format.h>

#include <utility>

#include "broker/core/config/keys.h"
#include "reactor/base/check.h"

namespace pelton::broker::sasl {

SaslSetting MechanismSettings::get(std::string_view key) const {
  const BrokerKey* known = find_broker_key(key);
  CHECK(known != nullptr, "a mechanism reads a key that does not exist");
  for (const std::string& name :
       {listener_key(listener, fmt::format("{}.{}", mechanism, key)), listener_key(listener, key), std::string(key)}) {
    if (const std::string* text = text_of(layers, name)) return {name, *text, true};
  }
  return {std::string(key), std::string(known->default_value.value_or("")), false};
}

Result<std::optional<ConfigValue>, std::string> MechanismSettings::value(std::string_view key) const {
  SaslSetting setting = get(key);
  const BrokerKey* known = find_broker_key(key);
  if (!setting.given && !known->default_value) return std::nullopt;
  auto parsed = parse_value(known->rule, setting.text);
  if (!parsed) return std::unexpected(fmt::format("{}: {}", setting.name, parsed.error()));
  return std::move(*parsed);
}

const std::string* MechanismSettings::jaas_option(std::string_view name) const {
  for (const proto::sasl::JaasEntry& entry : jaas) {
    if (auto option = entry.options.find(name); option != entry.options.end()) return &option->second;
  }
  return nullptr;
}

}  // namespace pelton::broker::sasl
