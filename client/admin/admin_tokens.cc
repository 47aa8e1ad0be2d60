// The admin client's operations on delegation tokens.
#include <algorithm>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "client/admin/admin_core.h"
#include "client/call/queries.h"
#include "client/config/errors.h"
#include "pelton/admin.h"
#include "proto/messages/create_delegation_token.h"
#include "proto/messages/describe_delegation_token.h"
#include "proto/messages/expire_delegation_token.h"
#include "proto/messages/renew_delegation_token.h"
#include "reactor/base/base64.h"

namespace pelton::client {
namespace {

// The responses of these APIs have no error message.
std::string_view token_error_cause(ErrorCode code) {
  switch (code) {
    case ErrorCode::kDelegationTokenAuthDisabled:
      return "the cluster has no delegation.token.secret.key";
    case ErrorCode::kDelegationTokenRequestNotAllowed:
      return "the client must log in with SASL or a certificate, and not with a delegation token";
    case ErrorCode::kDelegationTokenOwnerMismatch:
      return "the client is neither the token's owner nor one of its renewers";
    case ErrorCode::kDelegationTokenAuthorizationFailed:
      return "a token for another user needs CreateTokens on that user";
    case ErrorCode::kDelegationTokenExpired:
      return "the token has expired; create a new one";
    case ErrorCode::kInvalidPrincipalType:
      return "a principal must have the type User";
    default:
      return {};
  }
}

Error token_error(int16_t code, std::string_view context) {
  return detail::broker_error(code, context, token_error_cause(static_cast<ErrorCode>(code)));
}

// The result refers to `principal`.
template <class Entry>
Expected<Entry> split_principal(std::string_view principal) {
  if (Error error = detail::check_name("principal", principal)) return error;
  size_t colon = principal.find(':');
  if (colon == std::string_view::npos || colon == 0 || colon + 1 == principal.size()) {
    return Error(ErrorCode::kInvalidArgument, "a principal must have the form User:NAME");
  }
  return Entry{principal.substr(0, colon), principal.substr(colon + 1)};
}

template <class Entry>
Expected<std::vector<Entry>> split_principals(const std::vector<std::string>& principals) {
  std::vector<Entry> entries;
  for (const std::string& principal : principals) {
    auto entry = split_principal<Entry>(principal);
    if (!entry) return entry.error();
    entries.push_back(*entry);
  }
  return entries;
}

std::string join_principal(std::string_view type, std::string_view name) {
  return std::string(type).append(":").append(name);
}

// Reads the fields that a created and a described token have in common.
template <class Entry>
DelegationToken token_identity(const Entry& entry) {
  DelegationToken token;
  token.id = entry.token_id;
  token.hmac = encode_base64(as_text(entry.hmac));
  token.owner = join_principal(entry.principal_type, entry.principal_name);
  token.requester = entry.token_requester_principal_type.empty()
                        ? token.owner
                        : join_principal(entry.token_requester_principal_type, entry.token_requester_principal_name);
  return token;
}

template <class Request, class Reply>
Expected<int64_t> change_token_expiry(detail::AdminCore& core, std::string_view hmac, int64_t period_ms,
                                      std::string_view context) {
  const std::string bytes = decode_base64(hmac).value_or("");
  if (bytes.empty()) return Error(ErrorCode::kInvalidArgument, "the HMAC of a delegation token must be Base64 text");
  const bool removes = Request::kApiKey == proto::ApiKey::kExpireDelegationToken && period_ms < 0;
  int64_t expiry_ms = -1;
  Error failure = core.change([&](detail::Call& call) {
    auto write = [&](int16_t, auto send) { send(Request{as_bytes(bytes), period_ms}); };
    auto read = [&](const Reply& reply, int16_t) {
      Error error = token_error(reply.error_code, context);
      // An earlier attempt, whose response was lost, may have removed the token.
      if (removes && error.code() == ErrorCode::kDelegationTokenNotFound && call.outcome_unknown()) return;
      if (error) return call.fail(error);
      if (!removes) expiry_ms = reply.expiry_timestamp_ms;
    };
    call.request<Request, Reply>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
  if (failure) return failure;
  return expiry_ms;
}

}  // namespace

Expected<DelegationToken> Admin::create_delegation_token(const NewDelegationToken& token) {
  using Request = proto::CreateDelegationTokenRequest;
  using Reply = proto::CreateDelegationTokenResponse;
  constexpr int16_t kFirstVersionWithOwner = 3;
  auto renewers = split_principals<Request::CreatableRenewers>(token.renewers);
  if (!renewers) return renewers.error();
  Request request{std::nullopt, std::nullopt, *renewers, token.max_lifetime_ms};
  if (!token.owner.empty()) {
    auto owner = split_principal<Request::CreatableRenewers>(token.owner);
    if (!owner) return owner.error();
    request.owner_principal_type = owner->principal_type;
    request.owner_principal_name = owner->principal_name;
  }
  DelegationToken created;
  Error failure = core_->change([&](detail::Call& call) {
    auto write = [&](int16_t version, auto send) {
      // An older version omits the owner, so the token would have the requester's permissions.
      if (!token.owner.empty() && version < kFirstVersionWithOwner) {
        return call.fail({ErrorCode::kUnsupportedVersion, "the broker is too old to set the owner of a token"});
      }
      send(request);
    };
    auto read = [&](const Reply& reply, int16_t) {
      if (Error error = token_error(reply.error_code, "creating a delegation token")) return call.fail(error);
      created = token_identity(reply);
      created.renewers = token.renewers;
      created.issue_timestamp_ms = reply.issue_timestamp_ms;
      created.expiry_timestamp_ms = reply.expiry_timestamp_ms;
      created.max_timestamp_ms = reply.max_timestamp_ms;
    };
    call.request<Request, Reply>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
  if (failure) return failure;
  return created;
}

Expected<std::vector<DelegationToken>> Admin::list_delegation_tokens(const std::vector<std::string>& principals) {
  using Request = proto::DescribeDelegationTokenRequest;
  using Reply = proto::DescribeDelegationTokenResponse;
  using Tokens = std::vector<DelegationToken>;
  auto owners = split_principals<Request::DescribeDelegationTokenOwner>(principals);
  if (!owners) return owners.error();
  // Null selects all tokens, and an empty list selects none.
  Request request{std::nullopt};
  if (!owners->empty()) request.owners = *owners;
  return core_->query<Tokens>([&](detail::Call& call, Tokens& result) {
    auto write = [&](int16_t, auto send) { send(request); };
    auto read = [&](const Reply& reply, int16_t) {
      if (Error error = token_error(reply.error_code, "listing delegation tokens")) return call.fail(error);
      for (const auto& entry : reply.tokens) {
        DelegationToken& token = result.emplace_back(token_identity(entry));
        for (const auto& [type, name] : entry.renewers) token.renewers.push_back(join_principal(type, name));
        token.issue_timestamp_ms = entry.issue_timestamp;
        token.expiry_timestamp_ms = entry.expiry_timestamp;
        token.max_timestamp_ms = entry.max_timestamp;
      }
      std::ranges::sort(result, {}, [](const auto& token) { return std::tie(token.issue_timestamp_ms, token.id); });
    };
    call.request<Request, Reply>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

Expected<int64_t> Admin::renew_delegation_token(std::string_view hmac, int64_t period_ms) {
  return change_token_expiry<proto::RenewDelegationTokenRequest, proto::RenewDelegationTokenResponse>(
      *core_, hmac, period_ms, "renewing a delegation token");
}

Expected<int64_t> Admin::expire_delegation_token(std::string_view hmac, int64_t period_ms) {
  return change_token_expiry<proto::ExpireDelegationTokenRequest, proto::ExpireDelegationTokenResponse>(
      *core_, hmac, period_ms, "expiring a delegation token");
}

}  // namespace pelton::client
