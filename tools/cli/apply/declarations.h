// The content of a file for `apply`, and the checks that need no broker. docs/apply.md describes the format.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "pelton/admin.h"
#include "tools/cli/apply/declared_acls.h"
#include "tools/cli/apply/yaml_fields.h"

namespace pelton::cli {

struct DeclaredResource {
  size_t line = 0;
  DeclaredSettings settings;
};

struct DeclaredTopic : DeclaredResource {
  client::NewTopic request;
  size_t partitions_line = 0;
  size_t replication_factor_line = 0;
};

struct Declarations {
  DeclaredResource broker_defaults;
  std::map<std::string, DeclaredTopic> topics;
  std::map<std::string, DeclaredResource> groups;
  std::map<client::QuotaEntity, DeclaredResource> quotas;
  DeclaredAcls acls;
};

// The result is valid only if no error was added.
Declarations parse_declarations(const std::string& text, LineMessages& errors);

}  // namespace pelton::cli
