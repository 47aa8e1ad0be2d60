// Recognizes what load balancers and health checks send to a Kafka port.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "reactor/base/bytes.h"

namespace pelton::broker {

// Takes the first bytes of a connection, and returns a message for the log, or null.
inline const char* describe_foreign_protocol(const std::array<uint8_t, 4>& first) {
  const std::string_view text = as_text(first);
  if (text == "PROX" || text == "\r\n\r\n") {
    return "the client sent a PROXY protocol header, which is not supported; turn it off in the load balancer";
  }
  for (const std::string_view method : {"GET ", "HEAD", "POST", "PUT ", "OPTI", "CONN", "PRI "}) {
    if (text == method) {
      return "the client sent an HTTP request to a Kafka port; send health checks to /health on "
             "pelton.metrics.listener";
    }
  }
  return nullptr;
}

}  // namespace pelton::broker
