// SaslHandshake outside a login. During a login or re-authentication, net/authenticator.h handles the request.
#include "proto/messages/sasl_handshake.h"

#include "broker/api/services/handlers.h"
#include "broker/core/request/request.h"

namespace pelton::broker::sasl_handshake_api {

void handle(BrokerShard&, Request& request) {
  if (request.decode<proto::SaslHandshakeRequest>() == nullptr) return;
  request.respond(
      proto::SaslHandshakeResponse{.error_code = static_cast<int16_t>(proto::ErrorCode::kIllegalSaslState)});
}

}  // namespace pelton::broker::sasl_handshake_api
