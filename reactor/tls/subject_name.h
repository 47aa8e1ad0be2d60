// The subject of a certificate as Java writes it (X500Principal.getName(), RFC 2253): what mapping rules are written
// for, and what ACLs name. OpenSSL's own form of RFC 2253 differs: it has names for more attributes, and escapes less.
#pragma once

#include <string>

#include <openssl/x509.h>

namespace pelton {

std::string subject_name(const X509* certificate);

}  // namespace pelton
