// Finds names in ACLs and quotas that brokers accept, but that probably match no client or resource.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "pelton/acl.h"

namespace pelton::cli {

// Returns a warning, or an empty text. `kind` describes the name, such as "group" or "user".
std::string name_warning(std::string_view kind, std::string_view name);

// Returns why the host of an ACL matches no client, or an empty text.
std::string host_warning(const std::string& host);

// Returns at most one warning each for the principal, the host and the resource.
std::vector<std::string> acl_warnings(const client::Acl& acl);

// Returns why a denial probably denies nothing, or an empty text. Unlike a wrong grant, nobody would notice that.
std::string ineffective_denial(const client::Acl& acl);

}  // namespace pelton::cli
