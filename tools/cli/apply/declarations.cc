#include "tools/cli/apply/declarations.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/core/config/group_keys.h"
#include "broker/core/config/keys.h"
#include "reactor/base/java_values.h"
#include "tools/cli/apply/strimzi_topics.h"
#include "tools/cli/base/help.h"
#include "tools/cli/rules/name_warnings.h"
#include "tools/cli/rules/whole_number.h"
#include "tools/cli/security/quota_entity.h"

namespace pelton::cli {
namespace {

broker::ConfigType type_of_quota(std::string_view name) {
  return is_integer_quota(name) ? broker::ConfigType::kLong : broker::ConfigType::kUnknown;
}

class DeclarationReader {
 public:
  DeclarationReader(Declarations& result, FileFindings& findings) : result_(result), findings_(findings) {}

  void read_document(const YamlNode& document) {
    if (is_kubernetes_resource(document)) {
      for (const DeclaredTopic& topic : read_strimzi_topics(document, findings_)) add_topic(topic);
    } else if (document.kind != YamlNode::Kind::kNull) {
      read_sections({document, findings_});
    }
  }

 private:
  void read_sections(YamlFields fields) {
    fields.ignore_extensions();
    for (const YamlNode& entry : fields.list("topics")) read_topic({entry, findings_});
    for (const YamlNode& entry : fields.list("groups")) read_group({entry, findings_});
    for (const YamlNode& entry : fields.list("acls")) read_acl_entry({entry, findings_}, result_.acls);
    for (const YamlNode& entry : fields.list("quotas")) read_quota({entry, findings_});
    for (const auto& [name, setting] : fields.settings("brokerDefaults", type_of_key<broker::find_broker_key>)) {
      result_.broker_defaults.line = fields.line("brokerDefaults");
      add_once(result_.broker_defaults.settings, name, setting, name);
      // Brokers store unknown names for plug-ins, so they would not report a misspelt one.
      if (broker::find_broker_key(name) != nullptr) continue;
      findings_.errors.emplace(
          setting.line, fmt::format("unknown broker setting '{}'{}; for a plug-in, use 'pelton-cli config set'", name,
                                    suggestion(name, {broker::suggest_key(name)})));
    }
    fields.finish();
  }

  template <class Key, class Value>
  void add_once(std::map<Key, Value>& declared, const Key& key, const Value& value, std::string_view label) {
    const auto [first, is_new] = declared.emplace(key, value);
    if (!is_new)
      findings_.errors.emplace(value.line, fmt::format("{} is already declared in line {}", label, first->second.line));
  }

  void read_topic(YamlFields fields) {
    const DeclaredTopic topic = read_declared_topic(fields, "name", "replicationFactor");
    if (!fields.finish()) return;
    if (topic.request.name.empty()) return fields.fail({}, "a topic needs a 'name'");
    add_topic(topic);
  }

  void add_topic(const DeclaredTopic& topic) {
    const std::string& name = topic.request.name;
    add_once(result_.topics, name, topic, fmt::format("topic '{}'", name));
    // The cluster validates each topic alone, so it would find this collision only after it has created the first.
    std::string unified = name;
    std::ranges::replace(unified, '.', '_');
    const std::string& first = topics_by_unified_name_.emplace(unified, name).first->second;
    if (first == name) return;
    findings_.errors.emplace(
        topic.line, fmt::format("topic '{}' collides with '{}', because '.' and '_' count as equal", name, first));
  }

  void read_group(YamlFields fields) {
    const std::string name = fields.text("name");
    const DeclaredResource group{fields.line("name"), fields.settings("config", type_of_key<broker::find_group_key>)};
    if (!fields.finish()) return;
    if (name.empty()) return fields.fail({}, "a group needs a 'name'");
    fields.warn("name", name_warning("group", name));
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
      fields.warn(named, name_warning(type, name));
      if (!name.empty()) entity[type] = name;
      if (fields.flag(defaults) && !entity.emplace(type, std::nullopt).second) {
        fields.fail(defaults, fmt::format("'{}' and '{}' cannot be used together", named, defaults));
      }
    }
    const DeclaredResource quota{fields.line({}), fields.settings("config", type_of_quota)};
    if (!fields.finish()) return;
    if (entity.empty()) return fields.fail({}, "a quota needs 'user', 'clientId', 'ip' or one of their defaults");
    for (const auto& [name, setting] : quota.settings) {
      if (parse_java_double(setting.value).value_or(0) > 0) continue;
      findings_.invalid_numbers.erase({setting.line, whole_number_refusal(name, setting.value)});
      findings_.errors.emplace(setting.line, quota_refusal(name, setting.value));
    }
    add_once(result_.quotas, entity, quota, "the quota of " + quota_entity_cell(entity).text);
  }

  Declarations& result_;
  FileFindings& findings_;
  std::map<std::string, std::string> topics_by_unified_name_;
};

}  // namespace

Declarations parse_declarations(const std::string& text, FileFindings& findings) {
  Declarations result;
  DeclarationReader reader(result, findings);
  for (const YamlNode& document : parse_yaml(text, findings.errors)) reader.read_document(document);
  return result;
}

}  // namespace pelton::cli
