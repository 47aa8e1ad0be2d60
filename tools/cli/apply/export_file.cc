#include "tools/cli/apply/export_file.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <utility>

#include "reactor/base/json_string.h"
#include "tools/cli/apply/declarations.h"
#include "tools/cli/apply/yaml_writer.h"
#include "tools/cli/base/command.h"
#include "tools/cli/base/format.h"
#include "tools/cli/security/acl_options.h"
#include "tools/cli/security/quota_entity.h"

namespace pelton::cli {
namespace {

YamlNode text_node(std::string key, std::string text) {
  return {.kind = YamlNode::Kind::kScalar, .key = std::move(key), .text = std::move(text)};
}

YamlNode typed_node(std::string key, std::string text) {
  return {.kind = YamlNode::Kind::kScalar, .key = std::move(key), .text = std::move(text), .is_typed = true};
}

YamlNode mapping_node(std::string key, std::vector<YamlNode> members) {
  return {.kind = YamlNode::Kind::kMapping, .key = std::move(key), .children = std::move(members)};
}

YamlNode list_node(std::string key, std::vector<YamlNode> elements) {
  return {.kind = YamlNode::Kind::kList, .key = std::move(key), .children = std::move(elements)};
}

// Tools such as Helm keep numbers as doubles, so a longer integer gets quotes.
YamlNode setting_node(const std::string& name, const std::string& value) {
  constexpr size_t kMaxExactDigits = 15;
  const bool is_number = value.size() <= kMaxExactDigits && std::to_string(parse_integer(value).value_or(0)) == value;
  return is_number ? typed_node(name, value) : text_node(name, value);
}

// A quota of INT64_MAX is stored as the double 2^63, which is no valid integer setting.
std::string quota_text(double value) {
  if (value == 0x1p63) return std::to_string(INT64_MAX);
  return value == std::floor(value) ? fmt::format("{:.0f}", value) : fmt::to_string(value);
}

std::string quoted_json(std::string_view text) {
  std::string json;
  append_json_string(json, text, {.short_escapes = true, .escape_basic_plane = true});
  return json;
}

std::string node_json(const YamlNode& node) {
  if (node.kind == YamlNode::Kind::kScalar) return node.is_typed ? node.text : quoted_json(node.text);
  const bool is_list = node.kind == YamlNode::Kind::kList;
  std::vector<std::string> parts;
  parts.reserve(node.children.size());
  for (const YamlNode& child : node.children)
    parts.push_back((is_list ? "" : quoted_json(child.key) + ':') + node_json(child));
  return is_list ? json_array(parts) : fmt::format("{{{}}}", fmt::join(parts, ","));
}

// The result of reading a file that has only one section.
struct ReadBack {
  explicit ReadBack(YamlNode section) {
    const std::optional<std::string> text = write_yaml(mapping_node({}, {std::move(section)}));
    FileFindings findings;
    acls = parse_declarations(text.value_or(""), findings).acls;
    findings.errors.merge(findings.invalid_numbers);
    refusal = !text ? "it is not UTF-8" : findings.errors.empty() ? "" : findings.errors.begin()->second;
    is_clean = refusal.empty() && findings.warnings.empty();
  }

  DeclaredAcls acls;
  std::string refusal;
  bool is_clean = false;
};

YamlNode acl_resource_node(const client::Acl& acl) {
  using enum client::AclResourceType;
  switch (acl.resource_type) {
    case kTopic:
      return text_node("topic", acl.resource_name);
    case kGroup:
      return text_node("group", acl.resource_name);
    case kCluster:
      return typed_node("cluster", "true");
    case kTransactionalId:
      return text_node("transactionalId", acl.resource_name);
    case kDelegationToken:
      return text_node("delegationToken", acl.resource_name);
    case kUser:
      return text_node("userPrincipal", acl.resource_name);
    default:
      return text_node(acl_name(acl.resource_type), acl.resource_name);
  }
}

YamlNode acl_node(const client::Acl& acl, const std::vector<client::AclOperation>& operations, bool forced) {
  const bool denies = acl.permission == client::AclPermission::kDeny;
  std::vector<YamlNode> members{text_node(denies ? "denyPrincipal" : "principal", acl.principal)};
  if (acl.host != "*") members.push_back(text_node(denies ? "denyHost" : "host", acl.host));
  members.push_back(acl_resource_node(acl));
  if (acl.pattern_type != client::AclPatternType::kLiteral) {
    members.push_back(text_node("patternType", acl_name(acl.pattern_type)));
  }
  YamlNode& list = members.emplace_back(list_node("operations", {}));
  for (const client::AclOperation operation : operations) list.children.push_back(text_node({}, acl_name(operation)));
  if (forced) members.push_back(typed_node("force", "true"));
  return mapping_node({}, std::move(members));
}

}  // namespace

void ExportFile::add_topic(const std::string& name, size_t partitions, size_t replication_factor,
                           const Values& settings) {
  YamlNode entry = mapping_node({}, {text_node("name", name), typed_node("partitions", std::to_string(partitions)),
                                     typed_node("replicationFactor", std::to_string(replication_factor))});
  add_entry("topics", std::move(entry), settings, fmt::format("topic '{}'", name));
}

void ExportFile::add_group(const std::string& name, const Values& settings) {
  if (settings.empty()) return;
  add_entry("groups", mapping_node({}, {text_node("name", name)}), settings, fmt::format("group '{}'", name));
}

void ExportFile::add_broker_defaults(const Values& settings) {
  YamlNode section = mapping_node("brokerDefaults", {});
  for (const auto& [name, value] : settings) {
    const ReadBack read(mapping_node(section.key, {setting_node(name, value)}));
    if (accepts(name + " of the broker defaults", read.refusal)) section.children.push_back(setting_node(name, value));
  }
  if (!section.children.empty()) root_.children.push_back(std::move(section));
}

void ExportFile::add_acls(const std::vector<client::Acl>& acls) {
  struct Entry {
    std::vector<client::AclOperation> operations;
    bool forced = false;
  };
  std::map<client::Acl, Entry> entries;  // The keys have no operation.
  for (client::Acl acl : acls) {
    const auto read_back = [&](bool forced) {
      return ReadBack(list_node("acls", {acl_node(acl, {acl.operation}, forced)}));
    };
    ReadBack read = read_back(false);
    const bool forced = !read.is_clean;
    if (forced) read = read_back(true);
    if (read.refusal.empty() && !read.acls.contains(acl)) read.refusal = "it would create another ACL";
    const std::string subject = fmt::format("the ACL {} {} for '{}' from '{}' on {}:{}:'{}'", acl_name(acl.permission),
                                            acl_name(acl.operation), acl.principal, acl.host,
                                            acl_name(acl.resource_type), acl_name(acl.pattern_type), acl.resource_name);
    if (!accepts(subject, read.refusal)) continue;
    const client::AclOperation operation = std::exchange(acl.operation, client::AclOperation::kAny);
    entries[acl].operations.push_back(operation);
    entries[acl].forced |= forced;
  }
  for (const auto& [acl, entry] : entries) append("acls", acl_node(acl, entry.operations, entry.forced));
}

void ExportFile::add_quotas(const client::Quotas& quotas) {
  for (const auto& [entity, values] : quotas) {
    YamlNode entry = mapping_node({}, {});
    for (const auto& [type, name] : entity) {
      const auto* known = std::ranges::find(kQuotaKeys, type, &QuotaKeys::type);
      const std::string key(known == std::end(kQuotaKeys) ? type : name ? known->named : known->defaults);
      entry.children.insert(entry.children.begin(), name ? text_node(key, *name) : typed_node(key, "true"));
    }
    Values settings;
    for (const auto& [name, value] : values) settings[name] = quota_text(value);
    add_entry("quotas", std::move(entry), settings, "the quotas of " + quota_entity_cell(entity).text);
  }
}

void ExportFile::omit(std::string_view subject, std::string_view reason) {
  omissions_.push_back(fmt::format("omitted {}: {}", subject, reason));
}

// Every entry has been written once already.
std::string ExportFile::text() const { return write_yaml(root_).value(); }

std::string ExportFile::json() const { return node_json(root_) + '\n'; }

void ExportFile::add_entry(const std::string& section, YamlNode entry, const Values& settings,
                           std::string_view subject) {
  if (!accepts(subject, ReadBack(list_node(section, {entry})).refusal)) return;
  YamlNode config = mapping_node("config", {});
  for (const auto& [name, value] : settings) {
    YamlNode alone = entry;
    alone.children.push_back(mapping_node(config.key, {setting_node(name, value)}));
    const ReadBack read(list_node(section, {std::move(alone)}));
    if (!accepts(fmt::format("{} of {}", name, subject), read.refusal)) continue;
    config.children.push_back(setting_node(name, value));
  }
  if (config.children.empty() && section != "topics") return;
  if (!config.children.empty()) entry.children.push_back(std::move(config));
  append(section, std::move(entry));
}

void ExportFile::append(const std::string& section, YamlNode entry) {
  auto found = std::ranges::find(root_.children, section, &YamlNode::key);
  if (found == root_.children.end()) found = root_.children.insert(found, list_node(section, {}));
  found->children.push_back(std::move(entry));
}

bool ExportFile::accepts(std::string_view subject, std::string_view refusal) {
  if (!refusal.empty()) omit(subject, fmt::format("apply cannot declare it ({})", refusal));
  return refusal.empty();
}

}  // namespace pelton::cli
