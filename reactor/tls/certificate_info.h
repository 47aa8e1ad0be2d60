// Properties of a certificate, and how messages describe them. These are pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "reactor/tls/tls_objects.h"

namespace pelton {

// Returns another reference to the same object.
Certificate share(const Certificate& certificate);
EvpKey share(const EvpKey& key);

// Returns the type of the public key, such as EVP_PKEY_RSA.
int key_type(const X509* certificate);

// Times are in seconds since the epoch.
int64_t not_after_s(const X509* certificate);
int64_t not_before_s(const X509* certificate);
std::string utc_date(int64_t seconds);

// Returns "expired on ..." or "is not valid before ...", or nothing if the certificate is valid at `now_s`.
std::optional<std::string> validity_problem(const X509* certificate, int64_t now_s);

// Whether the key usage and the extended key usage allow a TLS server or client to sign handshakes.
bool allows_server_use(X509* certificate);
bool allows_client_use(X509* certificate);

// Returns, for example, "CN=broker (RSA, 2048 bits)".
std::string certificate_label(const X509* certificate);

}  // namespace pelton
