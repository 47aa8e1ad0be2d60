// TlsFacts: how a connection is encrypted, and who the client says it is; TlsCounters: how many were how.
//
// Facts: immutable, shared by what a connection's requests hand on. Counters: one shard's.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace pelton {
class TlsSession;
}

namespace pelton::broker {

// Who encrypts what is sent. What is received is always decrypted in user space.
enum class TlsPath : uint8_t { kKernel, kUserSpace };
const char* name(TlsPath path);

struct TlsFacts {
  std::string_view protocol;  // "TLSv1.3"; OpenSSL's names, which never go away
  std::string_view cipher;    // "TLS_AES_128_GCM_SHA256"
  TlsPath path = TlsPath::kUserSpace;
  std::string server_name;    // that the client asked for (SNI); empty: none
};

std::shared_ptr<const TlsFacts> describe(const TlsSession& session);

struct TlsCounters {
  struct Kind {
    std::string_view protocol;
    std::string_view cipher;
    TlsPath path;
    uint64_t connections;
  };
  // Made when there is none.
  Kind& of(const TlsFacts& facts);
  void count(const TlsFacts& facts);

  std::vector<Kind> kinds;  // of the connections that were made; at most as many as OpenSSL has ciphers
};

}  // namespace pelton::broker
