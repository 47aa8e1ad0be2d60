// A raw server that does the unavoidable work of a produce: it receives a request, computes its CRC-32C, appends it to
// a file and sends a short response. It serves one connection, in a process of its own.
#pragma once

#include <string>
#include <string_view>

#include "bench/guest/raw_server.h"

namespace pelton::bench {

// The kernel encrypts the responses in all TLS cases, so the cases differ only in how they receive.
enum class Decryption {
  kNone,
  kOpenSsl,      // The broker's TlsSession decrypts.
  kKernel,       // The kernel decrypts (TLS_RX).
  kKernelNoPad,  // With TLS_RX_EXPECT_NO_PAD, the kernel decrypts directly into the server's buffer.
};

Decryption decryption_named(std::string_view name);

// TLS clients must use TLS 1.3 with AES-128. `certificate` is a PEM file that also has the key.
RawServer start_produce_server(Decryption decryption, const std::string& certificate, const std::string& segment);

}  // namespace pelton::bench
