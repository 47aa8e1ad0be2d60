// The four delegation token APIs. They respond as Apache Kafka does without delegation.token.secret.key.

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>

#include "broker/api/services/handlers.h"
#include "broker/core/request/request.h"
#include "broker/security/auth/authorize.h"
#include "proto/messages/create_delegation_token.h"
#include "proto/messages/describe_delegation_token.h"
#include "proto/messages/expire_delegation_token.h"
#include "proto/messages/renew_delegation_token.h"

namespace pelton::broker {
namespace {

bool may_request_tokens(const ConnectionInfo& connection) {
  return connection.sasl || (connection.tls != nullptr && connection.principal != "User:ANONYMOUS");
}

proto::ErrorCode token_refusal(const Request& request) {
  return may_request_tokens(request.connection()) ? proto::ErrorCode::kDelegationTokenAuthDisabled
                                                  : proto::ErrorCode::kDelegationTokenRequestNotAllowed;
}

// Kafka's controller reports that tokens are disabled with timestamps of 0. Its broker reports other errors with -1.
int64_t token_timestamp(proto::ErrorCode error) {
  return error == proto::ErrorCode::kDelegationTokenAuthDisabled ? 0 : -1;
}

template <class TokenRequest, class TokenResponse>
void refuse_token_change(Request& request) {
  if (request.decode<TokenRequest>() == nullptr) return;
  proto::ErrorCode error = token_refusal(request);
  request.respond(TokenResponse{.error_code = proto::wire(error), .expiry_timestamp_ms = token_timestamp(error)});
}

}  // namespace

void create_delegation_token_api::handle(BrokerShard&, Request& request) {
  const auto* decoded = request.decode<proto::CreateDelegationTokenRequest>();
  if (decoded == nullptr) return;
  std::string_view requester = request.connection().principal;
  size_t colon = requester.find(':');
  proto::CreateDelegationTokenResponse response;
  response.principal_type = response.token_requester_principal_type = requester.substr(0, colon);
  response.principal_name = response.token_requester_principal_name = requester.substr(colon + 1);
  if (!decoded->owner_principal_name.value_or("").empty()) {
    response.principal_type = decoded->owner_principal_type.value_or("");
    response.principal_name = *decoded->owner_principal_name;
  }
  std::string owner = fmt::format("{}:{}", response.principal_type, response.principal_name);
  proto::ErrorCode error = token_refusal(request);
  if (error == proto::ErrorCode::kDelegationTokenAuthDisabled) {
    if (owner != requester && !authorize(request, Operation::kCreateTokens, ResourceType::kUser, owner)) {
      error = proto::ErrorCode::kDelegationTokenAuthorizationFailed;
    } else if (std::ranges::any_of(decoded->renewers, [](const auto& each) { return each.principal_type != "User"; })) {
      error = proto::ErrorCode::kInvalidPrincipalType;
    }
  }
  response.error_code = proto::wire(error);
  response.issue_timestamp_ms = response.expiry_timestamp_ms = response.max_timestamp_ms = token_timestamp(error);
  request.respond(response);
}

void renew_delegation_token_api::handle(BrokerShard&, Request& request) {
  refuse_token_change<proto::RenewDelegationTokenRequest, proto::RenewDelegationTokenResponse>(request);
}

void expire_delegation_token_api::handle(BrokerShard&, Request& request) {
  refuse_token_change<proto::ExpireDelegationTokenRequest, proto::ExpireDelegationTokenResponse>(request);
}

void describe_delegation_token_api::handle(BrokerShard&, Request& request) {
  if (request.decode<proto::DescribeDelegationTokenRequest>() == nullptr) return;
  request.respond(proto::DescribeDelegationTokenResponse{.error_code = proto::wire(token_refusal(request))});
}

}  // namespace pelton::broker
