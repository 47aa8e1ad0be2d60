// StoreFiles: the bytes of the files that a listener's keystore and truststore are in, and a digest of them and of the
// configuration, by which a change is noticed whatever way it came: written in place, renamed, a link that was turned.
//
// read() waits for the disk: for start-up and helper threads, not for shards.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "broker/core/config/ssl_texts.h"
#include "reactor/tls/store_file.h"

namespace pelton::broker {

using TlsDigest = std::array<uint8_t, 32>;

struct StoreFiles {
  StoreFile keystore;    // empty: none is configured, or it is inline
  StoreFile truststore;
  TlsDigest digest{};    // errors count too

  // It first updates the values in `texts` that config providers read from files.
  static StoreFiles read(SslTexts& texts);
};

}  // namespace pelton::broker
