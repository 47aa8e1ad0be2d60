// The part of a CreateDelegationToken response that does not depend on the outcome.
#pragma once

#include "broker/core/metadata/token_store.h"
#include "broker/core/request/request.h"
#include "proto/messages/create_delegation_token.h"

namespace pelton::broker {

// Returns a response that names the owner and the requester. Its texts live as long as the request.
inline proto::CreateDelegationTokenResponse token_response(const Request& request,
                                                           const proto::CreateDelegationTokenRequest& decoded) {
  const auto [type, name] = split_principal(request.connection().principal);
  const bool names_owner = !decoded.owner_principal_name.value_or("").empty();
  proto::CreateDelegationTokenResponse response;
  response.token_requester_principal_type = type;
  response.token_requester_principal_name = name;
  response.principal_type = names_owner ? decoded.owner_principal_type.value_or("") : type;
  response.principal_name = names_owner ? *decoded.owner_principal_name : name;
  return response;
}

}  // namespace pelton::broker
