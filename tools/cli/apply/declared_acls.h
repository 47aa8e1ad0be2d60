// Expands an entry of the section "acls" into ACLs, by the rules of `acl add`.
#pragma once

#include <cstddef>
#include <map>

#include "pelton/acl.h"
#include "tools/cli/apply/yaml_fields.h"

namespace pelton::cli {

// Maps each ACL to the line of the first entry that declares it.
using DeclaredAcls = std::map<client::Acl, size_t>;

void read_acl_entry(YamlFields fields, DeclaredAcls& acls);

}  // namespace pelton::cli
