// Pelton's side of agreement.py. Each input line is a JSON array of a syntax and its arguments, and each output line is
// the result as JSON, or null if the input is rejected.

#include <bit>
#include <cstdint>
#include <iostream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "broker/core/config/config_value.h"
#include "broker/core/config/providers.h"
#include "broker/core/config/topic_keys.h"
#include "broker/security/kerberos/name_rules.h"
#include "broker/security/tls/java_regex.h"
#include "broker/security/tls/principal_mapping.h"
#include "proto/sasl/jaas.h"
#include "reactor/base/java_properties.h"
#include "reactor/base/java_values.h"
#include "reactor/base/uuid.h"
#include "storage/format/meta_properties.h"

namespace pelton::broker {
namespace {

using nlohmann::json;

json or_null(const auto& result) { return result ? json(*result) : json(); }
json or_null(const auto& result, auto convert) { return result ? json(convert(*result)) : json(); }

json typed(ConfigType type, const std::string& text) {
  return or_null(parse_value({.type = type}, text), [&](const ConfigValue& value) {
    return type == ConfigType::kDouble ? std::to_string(std::bit_cast<int64_t>(value.real)) : normal_text(type, value);
  });
}

json properties_json(const std::vector<JavaProperty>& properties) {
  json object = json::object();
  for (const JavaProperty& property : properties) object[property.key] = property.value;
  object.erase("");
  return object;
}

json entries_json(const std::vector<proto::sasl::JaasEntry>& entries) {
  json list;
  for (const auto& entry : entries) list.push_back(json::array({entry.login_module, entry.options}));
  return list;
}

json address(const std::string& text) {
  if (!key_words::check_servers({.list = {text}})) return {};
  const HostAndPort parts = *split_host_and_port(text);
  return json::array({parts.host, *parts.port});
}

json provided(const std::string& text) {
  ConfigFindings findings;
  Settings settings =
      merge_settings(
          {.overrides = {"config.providers=env",
                         "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
                         "broker.rack=" + text}},
          findings)
          .settings;
  return resolve_providers(settings, {"A=$1${env:A}"}, findings) ? json(settings["broker.rack"].value) : json();
}

json replaced(const std::string& pattern, const std::string& replacement, const std::string& text) {
  auto compiled = java_regex::compile(pattern);
  if (!compiled || !java_regex::check_replacement(**compiled, replacement, /*strict=*/true)) return {};
  return java_regex::replace(text, **compiled, replacement, /*all=*/true);
}

json evaluate(const std::vector<std::string>& input) {
  const std::string& syntax = input[0];
  const std::string& text = input[1];
  if (syntax == "short") return typed(ConfigType::kShort, text);
  if (syntax == "int") return typed(ConfigType::kInt, text);
  if (syntax == "long") return typed(ConfigType::kLong, text);
  if (syntax == "double") return typed(ConfigType::kDouble, text);
  if (syntax == "boolean") return typed(ConfigType::kBoolean, text);
  if (syntax == "string") return typed(ConfigType::kString, text);
  if (syntax == "list") return split_list(text);
  if (syntax == "topic") return check_topic_overrides({{text, input[2]}}) ? json(true) : json();
  if (syntax == "duration") return or_null(parse_java_duration_ms(text));
  if (syntax == "uuid") return or_null(Uuid::parse(text), [](Uuid id) { return id.to_string(); });
  if (syntax == "address") return address(text);
  if (syntax == "provider") return provided(text);
  if (syntax == "properties") return or_null(parse_java_properties(text), properties_json);
  if (syntax == "meta")
    return or_null(storage::parse_meta_properties(text),
                   [](const auto& meta) { return json::array({meta.cluster_id, meta.node_id}); });
  if (syntax == "jaas") return or_null(proto::sasl::parse_jaas_entries(text), entries_json);
  if (syntax == "jaas_file")
    return or_null(proto::sasl::parse_jaas_file(text), [](auto file) { return entries_json(file["S"]); });
  if (syntax == "regex") return replaced(text, input[2], input[3]);
  if (syntax == "ssl_rules")
    return or_null(PrincipalMapping::parse(text), [&](const auto& rules) { return or_null(rules.name_of(input[2])); });
  if (syntax == "kerberos_rules")
    return or_null(kerberos::NameRules::parse(text),
                   [&](const auto& rules) { return or_null(rules.user_of(input[2], "R")); });
  return "unknown syntax";
}

}  // namespace
}  // namespace pelton::broker

int main() {
  using nlohmann::json;
  for (std::string line; std::getline(std::cin, line);) {
    const json result = pelton::broker::evaluate(json::parse(line).get<std::vector<std::string>>());
    std::cout << result.dump(-1, ' ', /*ensure_ascii=*/true, json::error_handler_t::replace) << '\n';
  }
}
