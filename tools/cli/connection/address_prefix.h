// Gives a prefix such as SSL:// in bootstrap.servers its meaning. The client library ignores it, as Java's does.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

struct Protection {
  bool tls = false;
  bool sasl = false;
  friend bool operator==(const Protection&, const Protection&) = default;
};

// Returns all that security.protocol and the prefixes ask for.
Protection requested_protection(const Arguments::Pairs& properties);

// Removes the prefixes, and sets security.protocol from them if it is absent. It is a usage error if a prefix asks for
// TLS or SASL that the connection would lack. Call this after merging all sources of properties.
void apply_address_prefixes(Arguments& arguments, Arguments::Pairs& properties);

}  // namespace pelton::cli
