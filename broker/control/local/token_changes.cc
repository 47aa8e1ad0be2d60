// Creates, renews and expires the delegation tokens of a single node. The handlers in api/admin/delegation_tokens.cc
// have already checked the connection and the ACLs.

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "broker/control/controller/request_change.h"
#include "broker/control/controller/token_response.h"
#include "broker/control/local/local_handlers.h"
#include "broker/core/common/limit_log.h"
#include "broker/core/metadata/token_store.h"
#include "broker/core/metadata/well_known.h"
#include "broker/security/auth/audit.h"
#include "proto/messages/expire_delegation_token.h"
#include "proto/messages/metadata_records.h"
#include "proto/messages/renew_delegation_token.h"

namespace pelton::broker::token_changes_api {
namespace {

using proto::ErrorCode;

// Every authenticated user may create tokens, so one user gets only a part of the store.
constexpr size_t kMaxStoreBytes = 64 << 20;
constexpr size_t kMaxRequesterBytes = 16 << 20;
constexpr size_t kMaxTokenBytes = 16 << 10;

// `period_ms` must not be negative. The sum saturates.
int64_t time_after(int64_t now_ms, int64_t period_ms) { return now_ms + std::min(period_ms, INT64_MAX - now_ms); }

int64_t limited_period(int64_t requested_ms, int64_t limit_ms) {
  return requested_ms > 0 ? std::min(requested_ms, limit_ms) : limit_ms;
}

ErrorCode check_support(const CatalogReplay& state) {
  constexpr int16_t kFirstLevelWithTokens = 14;  // 3.6-IV2
  if (!state.tokens().enabled()) return ErrorCode::kDelegationTokenAuthDisabled;
  const auto version = state.features().find(kMetadataVersionFeature);
  const bool supported = version != state.features().end() && version->second >= kFirstLevelWithTokens;
  return supported ? ErrorCode::kNone : ErrorCode::kUnsupportedVersion;
}

void add_token_record(const StoredToken& token, int64_t expires_ms, MetadataRecords& records) {
  std::vector<std::string_view> renewers(token.renewers.begin(), token.renewers.end());
  records.add(proto::DelegationTokenRecord{.owner = token.owner,
                                           .requester = token.requester,
                                           .renewers = renewers,
                                           .issue_timestamp = token.issued_ms,
                                           .max_timestamp = token.max_ms,
                                           .expiration_timestamp = expires_ms,
                                           .token_id = token.id});
}

class TokenChange : public RequestChange {
 public:
  using RequestChange::RequestChange;

  [[nodiscard]] bool makes_nothing() const final { return true; }
  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& /*step*/) final {
    error_ = check_support(state);
    if (succeeded()) error_ = change(state.tokens(), here_.shard.loop().wall_ms(), records);
    return true;
  }
  void committed() final {
    if (succeeded()) audit_change(request_, audit_text_);
  }

 protected:
  virtual ErrorCode change(const TokenStore& tokens, int64_t now_ms, MetadataRecords& records) = 0;

  void fail_all(ErrorCode error) final {
    if (succeeded()) error_ = error;
  }
  [[nodiscard]] bool succeeded() const { return error_ == ErrorCode::kNone; }
  void audit_as(std::string_view verb, const StoredToken& token) {
    audit_text_ = fmt::format("{} delegation token {} of {}", verb, token.id, token.owner);
  }

  ErrorCode error_ = ErrorCode::kNone;

 private:
  std::string audit_text_;
};

class Creation final : public TokenChange {
 public:
  Creation(BrokerShard& here, Request& request, const proto::CreateDelegationTokenRequest& decoded)
      : TokenChange(here, request), decoded_(decoded), response_(token_response(request, decoded)) {}

 private:
  ErrorCode change(const TokenStore& tokens, int64_t now_ms, MetadataRecords& records) override {
    token_.id = random_uuid(here_.shard.io()).to_string();
    token_.owner = fmt::format("{}:{}", response_.principal_type, response_.principal_name);
    token_.requester = request_.connection().principal;
    for (const auto& renewer : decoded_.renewers) {
      if (token_.bytes() > kMaxTokenBytes) break;
      token_.renewers.push_back(fmt::format("{}:{}", renewer.principal_type, renewer.principal_name));
    }
    const size_t bytes = token_.bytes();
    if (bytes > kMaxTokenBytes || tokens.bytes() + bytes > kMaxStoreBytes ||
        tokens.bytes_of(token_.requester) + bytes > kMaxRequesterBytes) {
      log_limit(Limit::kDelegationTokens, token_.requester);
      return ErrorCode::kPolicyViolation;
    }
    token_.hmac = tokens.hmac_of(token_.id);
    token_.issued_ms = now_ms;
    token_.max_ms = time_after(now_ms, limited_period(decoded_.max_lifetime_ms, here_.config.token_max_lifetime_ms));
    token_.expires_ms = std::min(token_.max_ms, time_after(now_ms, here_.config.token_expiry_ms));
    add_token_record(token_, token_.expires_ms, records);
    audit_as("created", token_);
    return ErrorCode::kNone;
  }

  void respond() override {
    response_.error_code = proto::wire(error_);
    if (succeeded()) {
      response_.issue_timestamp_ms = token_.issued_ms;
      response_.expiry_timestamp_ms = token_.expires_ms;
      response_.max_timestamp_ms = token_.max_ms;
      response_.token_id = token_.id;
      response_.hmac = as_bytes(token_.hmac);
    }
    request_.respond(response_);
  }

  const proto::CreateDelegationTokenRequest& decoded_;
  proto::CreateDelegationTokenResponse response_;
  StoredToken token_;
};

// Lets a token expire after a period, or removes it if the period is negative.
template <class Response>
class ExpiryChange final : public TokenChange {
 public:
  ExpiryChange(BrokerShard& here, Request& request, Bytes hmac, int64_t period_ms)
      : TokenChange(here, request), hmac_(hmac), period_ms_(period_ms) {}

 private:
  static constexpr bool kRenews = std::is_same_v<Response, proto::RenewDelegationTokenResponse>;

  // The order of the checks is Apache Kafka's, which differs between the two APIs.
  ErrorCode change(const TokenStore& tokens, int64_t now_ms, MetadataRecords& records) override {
    const StoredToken* token = tokens.find_by_hmac(as_text(hmac_));
    if (token == nullptr) return ErrorCode::kDelegationTokenNotFound;
    if (kRenews && token->has_expired(now_ms)) return ErrorCode::kDelegationTokenExpired;
    const std::string& principal = request_.connection().principal;
    if (principal != token->owner && std::ranges::count(token->renewers, principal) == 0)
      return ErrorCode::kDelegationTokenOwnerMismatch;
    if (period_ms_ < 0) {
      expires_ms_ = now_ms;
      records.add(proto::RemoveDelegationTokenRecord{.token_id = token->id});
      audit_as("removed", *token);
      return ErrorCode::kNone;
    }
    if (token->has_expired(now_ms)) return ErrorCode::kDelegationTokenExpired;
    expires_ms_ = std::min(token->max_ms, time_after(now_ms, period_ms_));
    add_token_record(*token, expires_ms_, records);
    audit_as(kRenews ? "renewed" : "changed the expiry of", *token);
    return ErrorCode::kNone;
  }

  void respond() override {
    request_.respond(Response{.error_code = proto::wire(error_), .expiry_timestamp_ms = succeeded() ? expires_ms_ : 0});
  }

  Bytes hmac_;
  int64_t period_ms_;
  int64_t expires_ms_ = 0;
};

}  // namespace

void create(BrokerShard&, ChangePlanner& planner, Request& request) {
  const auto* decoded = request.decode<proto::CreateDelegationTokenRequest>();
  if (decoded != nullptr) planner.start<Creation>(request, false, std::cref(*decoded));
}

void renew(BrokerShard& here, ChangePlanner& planner, Request& request) {
  const auto* decoded = request.decode<proto::RenewDelegationTokenRequest>();
  if (decoded == nullptr) return;
  planner.start<ExpiryChange<proto::RenewDelegationTokenResponse>>(
      request, false, decoded->hmac, limited_period(decoded->renew_period_ms, here.config.token_expiry_ms));
}

void expire(BrokerShard&, ChangePlanner& planner, Request& request) {
  const auto* decoded = request.decode<proto::ExpireDelegationTokenRequest>();
  if (decoded == nullptr) return;
  planner.start<ExpiryChange<proto::ExpireDelegationTokenResponse>>(request, false, decoded->hmac,
                                                                    decoded->expiry_time_period_ms);
}

}  // namespace pelton::broker::token_changes_api
