// The options of Java's Krb5LoginModule. Reading them needs neither MIT Kerberos nor a file.
#pragma once

#include <string>

#include "proto/sasl/jaas.h"
#include "reactor/base/result.h"

namespace pelton::proto::kerberos {

// An empty path selects the default of krb5.conf and the environment.
struct LoginOptions {
  std::string principal;  // It may lack the realm. "*" lets a server accept every principal of its keytab.
  bool use_keytab = false;
  std::string keytab;
  bool use_ticket_cache = false;
  std::string ticket_cache;
  bool is_initiator = true;
  bool use_client_keytab = false;  // A client then falls back to the keytab of KRB5_CLIENT_KTNAME.
  // The value of sasl.kerberos.principal. Unlike `principal`, it does not exclude the tickets of other principals.
  std::string expected_principal;

  bool operator==(const LoginOptions&) const = default;
};

// Returns whether the entry names the Krb5LoginModule of OpenJDK or of IBM.
bool is_login_module(const sasl::JaasEntry& entry);

// Fails unless the entry is a Krb5LoginModule that uses a keytab or a ticket cache. Unknown options are ignored.
Result<LoginOptions, std::string> read_login_options(const sasl::JaasEntry& entry);

}  // namespace pelton::proto::kerberos
