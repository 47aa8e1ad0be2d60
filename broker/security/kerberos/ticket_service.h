// Reads the service principal from a client's first token, because GSSAPI reports only that of the key it has used.
#pragma once

#include <string>
#include <string_view>

#include "proto/kerberos/gss.h"

namespace pelton::broker::kerberos {

// Returns an empty text if the token is malformed. Kerberos does not protect this name against changes by the client.
std::string ticket_service(krb5_context context, std::string_view token);

}  // namespace pelton::broker::kerberos
