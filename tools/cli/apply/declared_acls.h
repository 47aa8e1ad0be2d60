// Expands an entry of the section "acls" into ACLs, by the rules of `acl add`.
#pragma once

#include <cstddef>
#include <map>

#include "pelton/acl.h"
#include "tools/cli/apply/yaml_fields.h"

namespace pelton::cli {

struct DeclaredAcl {
  size_t line = 0;      // The first entry that declares the ACL is there.
  bool forced = false;  // An entry insists on it, although it may match nothing.
};

using DeclaredAcls = std::map<client::Acl, DeclaredAcl>;

void read_acl_entry(YamlFields fields, DeclaredAcls& acls);

}  // namespace pelton::cli
