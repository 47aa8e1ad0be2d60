// SaslAuthenticate outside a login. During a login or re-authentication, net/authenticator.h handles the request.
#include "proto/messages/sasl_authenticate.h"

#include "broker/api/services/handlers.h"
#include "broker/core/request/request.h"

namespace pelton::broker::sasl_authenticate_api {

void handle(BrokerShard&, Request& request) {
  if (request.decode<proto::SaslAuthenticateRequest>() == nullptr) return;
  request.respond(proto::SaslAuthenticateResponse{
      .error_code = static_cast<int16_t>(proto::ErrorCode::kIllegalSaslState),
      .error_message = "SaslAuthenticate request received after successful authentication"});
}

}  // namespace pelton::broker::sasl_authenticate_api
