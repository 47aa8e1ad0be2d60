// Where a broker listens and how to speak to it: plain, or TLS with the certificates that are trusted. Made from a
// program's options --host, --port, --tls-ca and --receive-buffer.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include <openssl/ssl.h>

#include "bench/load/client/options.h"

namespace pelton::bench {

// Client side, TLS 1.2 or 1.3, whoever signed with a certificate in `ca_file` (PEM) is trusted; host names are not
// looked at. Shared by the connections of a program.
std::shared_ptr<SSL_CTX> make_client_tls(const std::string& ca_file);
// Server side, for raw programs: key and certificate in one file (PEM), OpenSSL's own settings.
std::shared_ptr<SSL_CTX> make_server_tls(const std::string& pem_file);

struct Endpoint {
  Endpoint(uint16_t on_port) : port(on_port) {}  // NOLINT: a port of this machine, in plain text

  std::string host = "127.0.0.1";  // numeric, IPv4
  uint16_t port;
  std::shared_ptr<SSL_CTX> tls;  // none: plain text
  std::string tls_ca;            // the file from which `tls` was made
  int receive_buffer = 0;        // of the socket; 0 leaves the kernel's tuning on
};

Endpoint endpoint_of(Options& options);

// Fails with what OpenSSL says.
[[noreturn]] void fail_tls(std::string_view what);

}  // namespace pelton::bench
