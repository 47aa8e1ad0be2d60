// KeyStore: the key and the certificates that a keystore or a truststore holds, from its bytes. PEM and PKCS12 are
// told apart by what is in them, whatever ssl.keystore.type says: JKS is Apache Kafka's default, and keytool has
// written PKCS12 under that name since Java 9.
//
// Pure functions; any thread. They compute (opening a PKCS12 file takes milliseconds), so not on a shard.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/result.h"
#include "reactor/tls/tls_objects.h"

namespace pelton::broker {

struct KeyStore {
  EvpKey key;  // of the first one, where there are several
  std::vector<Certificate> certificates;
};

struct StorePasswords {
  std::string store;  // PKCS12's
  std::string key;    // of an encrypted key in PEM
};

struct StoreFault {
  enum class Blame : uint8_t { kStore, kStorePassword, kKeyPassword };
  Blame blame = Blame::kStore;
  std::string why;  // the end of a sentence
};

// `path`: of the file, for the command that converts a JKS one.
Result<KeyStore, StoreFault> read_key_store(std::string_view bytes, const StorePasswords& passwords,
                                            std::string_view path);

}  // namespace pelton::broker
