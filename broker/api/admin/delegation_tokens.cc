// The four delegation token APIs. Changes go to the controller after the checks that need the client's connection, and
// DescribeDelegationToken is served from the catalog.

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/control/controller/token_response.h"
#include "broker/core/common/limit_log.h"
#include "broker/core/metadata/token_store.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection.h"
#include "broker/network/net/large_answers.h"
#include "broker/security/auth/authorize.h"
#include "proto/messages/describe_delegation_token.h"
#include "proto/messages/expire_delegation_token.h"
#include "proto/messages/renew_delegation_token.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {
namespace {

// A token must not lead to further tokens, or it would never expire.
bool may_request_tokens(const ConnectionInfo& connection) {
  if (connection.delegation_token) return false;
  return connection.sasl || (connection.tls != nullptr && connection.principal != "User:ANONYMOUS");
}

template <class TokenRequest, class TokenResponse>
void submit_token_change(BrokerShard& here, Request& request) {
  if (may_request_tokens(request.connection())) return here.services->controller.submit(request);
  if (request.decode<TokenRequest>() == nullptr) return;
  request.respond(TokenResponse{.error_code = proto::wire(proto::ErrorCode::kDelegationTokenRequestNotAllowed),
                                .expiry_timestamp_ms = -1});
}

void refuse_token_listing(Request& request, proto::ErrorCode error) {
  request.respond(proto::DescribeDelegationTokenResponse{.error_code = proto::wire(error)});
}

// Collects the tokens that a request selects and may see, in steps.
class TokenListing {
 public:
  static constexpr size_t kMaxOwners = 10'000;

  TokenListing(Request& request, const proto::DescribeDelegationTokenRequest& decoded)
      : request_(request), tokens_(request.here().catalog->tokens()), answer_(request) {
    if (!decoded.owners) return;
    owners_.emplace();
    for (const auto& owner : *decoded.owners) owners_->emplace(owner.principal_type, owner.principal_name);
  }

  void scan() {
    constexpr size_t kTokenCost = 2;
    WorkStep step(request_.here().shard.loop().budget());
    const TokenStore::Tokens& tokens = tokens_->by_id();
    auto at = tokens.lower_bound(next_id_);
    for (; at != tokens.end() && !step.must_yield(kTokenCost); ++at) {
      const StoredToken& token = *at->second;
      if (!is_selected(token) || !is_visible(token)) continue;
      found_.push_back(&token);
      bytes_ += token.bytes();
    }
    if (!answer_.must_begin(bytes_) && at == tokens.end()) return respond();
    if (at == tokens.end()) return answer_.begin(request_.continuation([this](BrokerShard&, Request&) { respond(); }));
    if (Connection::of(request_).closed()) return request_.respond_nothing();
    next_id_ = at->first;
    request_.continue_later(request_.continuation([this](BrokerShard&, Request&) { scan(); }));
  }

 private:
  using Response = proto::DescribeDelegationTokenResponse;

  static bool any_principal(const StoredToken& token, const auto& matches) {
    return matches(token.owner) || matches(token.requester) || std::ranges::any_of(token.renewers, matches);
  }

  // As in Apache Kafka, the list of owners also selects by requester and renewer.
  [[nodiscard]] bool is_selected(const StoredToken& token) const {
    return !owners_ ||
           any_principal(token, [&](std::string_view each) { return owners_->contains(split_principal(each)); });
  }

  [[nodiscard]] bool is_visible(const StoredToken& token) const {
    return any_principal(token, [&](std::string_view each) { return each == request_.connection().principal; }) ||
           authorize_quietly(request_, Operation::kDescribe, ResourceType::kDelegationToken, token.id) ||
           authorize_quietly(request_, Operation::kDescribeTokens, ResourceType::kUser, token.owner);
  }

  void respond() {
    const auto rows = request_.arena().array<Response::DescribedDelegationToken>(found_.size());
    for (size_t i = 0; i < rows.size(); ++i) {
      const StoredToken& token = *found_[i];
      auto& row = rows[i];
      std::tie(row.principal_type, row.principal_name) = split_principal(token.owner);
      std::tie(row.token_requester_principal_type, row.token_requester_principal_name) =
          split_principal(token.requester);
      row.issue_timestamp = token.issued_ms;
      row.expiry_timestamp = token.expires_ms;
      row.max_timestamp = token.max_ms;
      row.token_id = token.id;
      row.hmac = as_bytes(token.hmac);
      row.renewers = request_.arena().array<Response::DescribedDelegationTokenRenewer>(token.renewers.size());
      for (size_t j = 0; j < row.renewers.size(); ++j) {
        const auto [type, name] = split_principal(token.renewers[j]);
        row.renewers[j] = {type, name};
      }
    }
    request_.respond_large(Response{.tokens = rows});
  }

  Request& request_;
  std::shared_ptr<const TokenStore> tokens_;
  LargeAnswer answer_;
  std::optional<std::set<std::pair<std::string_view, std::string_view>>> owners_;
  std::string_view next_id_;
  std::vector<const StoredToken*> found_;
  size_t bytes_ = 0;
};

}  // namespace

void create_delegation_token_api::handle(BrokerShard& here, Request& request) {
  const auto* decoded = request.decode<proto::CreateDelegationTokenRequest>();
  if (decoded == nullptr) return;
  proto::CreateDelegationTokenResponse response = token_response(request, *decoded);
  const auto refuse = [&](proto::ErrorCode error) {
    response.error_code = proto::wire(error);
    response.issue_timestamp_ms = response.expiry_timestamp_ms = response.max_timestamp_ms = -1;
    request.respond(response);
  };
  if (!may_request_tokens(request.connection())) return refuse(proto::ErrorCode::kDelegationTokenRequestNotAllowed);
  const std::string owner = fmt::format("{}:{}", response.principal_type, response.principal_name);
  if (owner != request.connection().principal &&
      !authorize(request, Operation::kCreateTokens, ResourceType::kUser, owner))
    return refuse(proto::ErrorCode::kDelegationTokenAuthorizationFailed);
  if (std::ranges::any_of(decoded->renewers, [](const auto& each) { return each.principal_type != "User"; }))
    return refuse(proto::ErrorCode::kInvalidPrincipalType);
  here.services->controller.submit(request);
}

void renew_delegation_token_api::handle(BrokerShard& here, Request& request) {
  submit_token_change<proto::RenewDelegationTokenRequest, proto::RenewDelegationTokenResponse>(here, request);
}

void expire_delegation_token_api::handle(BrokerShard& here, Request& request) {
  submit_token_change<proto::ExpireDelegationTokenRequest, proto::ExpireDelegationTokenResponse>(here, request);
}

void describe_delegation_token_api::handle(BrokerShard& here, Request& request) {
  using enum proto::ErrorCode;
  const auto* decoded = request.decode<proto::DescribeDelegationTokenRequest>();
  if (decoded == nullptr) return;
  if (!may_request_tokens(request.connection()))
    return refuse_token_listing(request, kDelegationTokenRequestNotAllowed);
  if (!here.catalog->tokens()->enabled()) return refuse_token_listing(request, kDelegationTokenAuthDisabled);
  if (decoded->owners && decoded->owners->size() > TokenListing::kMaxOwners) {
    log_limit(Limit::kNamesInRequest, "DescribeDelegationToken");
    return refuse_token_listing(request, kInvalidRequest);
  }
  request.make_state<TokenListing>(request, *decoded).scan();
}

}  // namespace pelton::broker
