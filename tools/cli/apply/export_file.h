// Builds a file for `apply`. Each entry is read back with the parser of `apply`, and is omitted if that refuses it, so
// the rules of the format are not repeated here.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/apply/yaml_tree.h"

namespace pelton::cli {

class ExportFile {
 public:
  using Values = std::map<std::string, std::string>;

  void add_topic(const std::string& name, size_t partitions, size_t replication_factor, const Values& settings);
  void add_group(const std::string& name, const Values& settings);
  void add_broker_defaults(const Values& settings);
  void add_acls(const std::vector<client::Acl>& acls);
  void add_quotas(const client::Quotas& quotas);
  void omit(std::string_view subject, std::string_view reason);

  // The sections are in the order in which they got their first entries.
  [[nodiscard]] std::string text() const;
  [[nodiscard]] std::string json() const;
  [[nodiscard]] const std::vector<std::string>& omissions() const { return omissions_; }

 private:
  // Adds the entry with those settings that `apply` accepts. Only a topic is added without any.
  void add_entry(const std::string& section, YamlNode entry, const Values& settings, std::string_view subject);
  void append(const std::string& section, YamlNode entry);
  // Records the omission if there is a refusal.
  bool accepts(std::string_view subject, std::string_view refusal);

  YamlNode root_{.kind = YamlNode::Kind::kMapping};
  std::vector<std::string> omissions_;
};

}  // namespace pelton::cli
