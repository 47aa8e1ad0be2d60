#include "tools/cli/apply/declarations.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/core/config/keys.h"
#include "reactor/base/java_values.h"
#include "tools/cli/base/help.h"
#include "tools/cli/security/quota_entity.h"

namespace pelton::cli {
namespace {

struct QuotaKeys {
  const char* type;
  std::string_view named;
  std::string_view defaults;
};
constexpr QuotaKeys kQuotaKeys[] = {
    {"user", "user", "userDefaults"}, {"client-id", "clientId", "clientIdDefaults"}, {"ip", "ip", "ipDefaults"}};

class DeclarationReader {
 public:
  DeclarationReader(Declarations& result, LineMessages& errors) : result_(result), errors_(errors) {}

  void read_document(YamlFields fields) {
    for (const YamlNode& entry : fields.list("topics")) read_topic({entry, errors_});
    for (const YamlNode& entry : fields.list("groups")) read_group({entry, errors_});
    for (const YamlNode& entry : fields.list("acls")) read_acl_entry({entry, errors_}, result_.acls);
    for (const YamlNode& entry : fields.list("quotas")) read_quota({entry, errors_});
    for (const auto& [name, setting] : fields.settings("brokerDefaults")) {
      result_.broker_defaults.line = fields.line("brokerDefaults");
      add_once(result_.broker_defaults.settings, name, setting, name);
      // Brokers store unknown names for plug-ins, so they would not report a misspelt one.
      if (broker::find_broker_key(name) != nullptr) continue;
      errors_.emplace(setting.line,
                      fmt::format("unknown broker setting '{}'{}; for a plug-in, use 'pelton-cli config set'", name,
                                  suggestion(name, {broker::suggest_key(name)})));
    }
    fields.finish();
  }

 private:
  template <class Key, class Value>
  void add_once(std::map<Key, Value>& declared, const Key& key, const Value& value, std::string_view label) {
    const auto [first, is_new] = declared.emplace(key, value);
    if (!is_new)
      errors_.emplace(value.line, fmt::format("{} is already declared in line {}", label, first->second.line));
  }

  void read_topic(YamlFields fields) {
    const std::string name = fields.text("name");
    DeclaredTopic topic;
    topic.request = {name, static_cast<int32_t>(fields.count("partitions", INT32_MAX).value_or(-1)),
                     static_cast<int16_t>(fields.count("replicationFactor", INT16_MAX).value_or(-1))};
    topic.settings = fields.settings("config");
    for (const auto& [key, setting] : topic.settings) topic.request.configs[key] = setting.value;
    topic.line = fields.line("name");
    topic.partitions_line = fields.line("partitions");
    topic.replication_factor_line = fields.line("replicationFactor");
    if (!fields.finish()) return;
    if (name.empty()) return fields.fail({}, "a topic needs a 'name'");
    add_once(result_.topics, name, topic, fmt::format("topic '{}'", name));
    // The cluster validates each topic alone, so it would find this collision only after it has created the first.
    std::string unified = name;
    std::ranges::replace(unified, '.', '_');
    const std::string& first = topics_by_unified_name_.emplace(unified, name).first->second;
    if (first == name) return;
    fields.fail("name", fmt::format("topic '{}' collides with '{}', because '.' and '_' count as equal", name, first));
  }

  void read_group(YamlFields fields) {
    const std::string name = fields.text("name");
    const DeclaredResource group{fields.line("name"), fields.settings("config")};
    if (!fields.finish()) return;
    if (name.empty()) return fields.fail({}, "a group needs a 'name'");
    add_once(result_.groups, name, group, fmt::format("group '{}'", name));
  }

  void read_quota(YamlFields fields) {
    client::QuotaEntity entity;
    for (const auto& [type, named, defaults] : kQuotaKeys) {
      const std::string name = fields.text(named);
      if (name == "*" || name == "<default>") {
        fields.fail(named, fmt::format("'{}' is not a wildcard here; use '{}: true'", name, defaults));
      }
      if (named == "user" && name.starts_with("User:")) fields.fail(named, "a quota names its user without 'User:'");
      if (!name.empty()) entity[type] = name;
      if (fields.flag(defaults) && !entity.emplace(type, std::nullopt).second) {
        fields.fail(defaults, fmt::format("'{}' and '{}' cannot be used together", named, defaults));
      }
    }
    const DeclaredResource quota{fields.line({}), fields.settings("config")};
    if (!fields.finish()) return;
    if (entity.empty()) return fields.fail({}, "a quota needs 'user', 'clientId', 'ip' or one of their defaults");
    for (const auto& [name, setting] : quota.settings) {
      if (parse_java_double(setting.value).value_or(0) > 0) continue;
      errors_.emplace(setting.line, fmt::format("{} must be a positive number, not '{}'", name, setting.value));
    }
    add_once(result_.quotas, entity, quota, "the quota of " + quota_entity_cell(entity).text);
  }

  Declarations& result_;
  LineMessages& errors_;
  std::map<std::string, std::string> topics_by_unified_name_;
};

}  // namespace

Declarations parse_declarations(const std::string& text, LineMessages& errors) {
  Declarations result;
  DeclarationReader reader(result, errors);
  for (const YamlNode& document : parse_yaml(text, errors)) {
    if (document.kind != YamlNode::Kind::kNull) reader.read_document({document, errors});
  }
  return result;
}

}  // namespace pelton::cli
