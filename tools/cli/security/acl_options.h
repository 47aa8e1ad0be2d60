// The options that select ACLs, and the names of the parts of an ACL. The options are those of kafka-acls.sh.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "pelton/acl.h"
#include "tools/cli/base/command.h"

namespace pelton::cli {

enum class AclUse { kAdd, kFilter };

std::vector<Option> acl_options(AclUse use);

// Returns one filter for each combination of a resource, a principal, a host and an operation in the options. With
// AclUse::kAdd, every member of each filter is specific, unless the Arguments have an error.
std::vector<client::AclFilter> read_acl_options(Arguments& arguments, AclUse use);
// Returns no ACLs if the Arguments have an error.
std::vector<client::Acl> read_new_acls(Arguments& arguments);

// Works like explain_denial(), and also explains the error of a broker without an authorizer.
Error explain_acl_error(const Error& error, std::string_view permission);

std::string acl_name(client::AclResourceType type);
std::string acl_name(client::AclPatternType type);
std::string acl_name(client::AclOperation operation);
std::string acl_name(client::AclPermission permission);

}  // namespace pelton::cli
