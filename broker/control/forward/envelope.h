// The parts of an Envelope request (KIP-590), in which a broker passes a client's request to the controller.
#pragma once

#include <cstdint>
#include <string>

#include "proto/messages/envelope.h"
#include "proto/wire/arena.h"

namespace pelton::broker {

// The client for which the controller authorizes a request and enforces quotas.
struct ForwardedClient {
  std::string principal;  // It has the form type:name.
  std::string address;    // It is numeric.
  std::string client_id;
  int32_t correlation_id = 0;
  bool delegation_token = false;  // The client logged in with a delegation token.
};

// The result points into `arena`. `body` is the encoded request without its header.
proto::EnvelopeRequest make_envelope(const ForwardedClient& client, proto::ApiKey key, int16_t version, Bytes body,
                                     proto::Arena& arena);

}  // namespace pelton::broker
