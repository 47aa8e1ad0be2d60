// The content of a file for `apply`, and the checks that need no broker. docs/apply.md describes the format.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "pelton/admin.h"
#include "tools/cli/apply/declared_acls.h"
#include "tools/cli/apply/declared_topic.h"
#include "tools/cli/apply/yaml_fields.h"

namespace pelton::cli {

// The keys that select a type of entity in an entry of the section "quotas".
struct QuotaKeys {
  const char* type;
  std::string_view named;
  std::string_view defaults;
};
inline constexpr QuotaKeys kQuotaKeys[] = {
    {"user", "user", "userDefaults"}, {"client-id", "clientId", "clientIdDefaults"}, {"ip", "ip", "ipDefaults"}};

struct Declarations {
  DeclaredResource broker_defaults;
  std::map<std::string, DeclaredTopic> topics;
  std::map<std::string, DeclaredResource> groups;
  std::map<client::QuotaEntity, DeclaredResource> quotas;
  DeclaredAcls acls;
};

// The result is valid only if no error and no invalid number was added.
Declarations parse_declarations(const std::string& text, FileFindings& findings);

}  // namespace pelton::cli
