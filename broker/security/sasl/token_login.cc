#include "broker/security/sasl/token_login.h"

#include <utility>

#include "broker/core/common/helper_turn.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/sasl/password_mechanisms.h"
#include "broker/security/sasl/temporary_failure.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker::sasl {

// Gets a token's credential on the worker pool. It keeps itself alive there, because its login may end at any time.
struct TokenLogin::Derivation {
  static constexpr uint64_t kCostNs = 1'000'000;

  void work(HelperContext& /*context*/) { credential = &token->credential(hash); }
  void done(Shard& /*here*/) {
    const std::shared_ptr<Derivation> alive = std::move(self);
    if (login != nullptr) login->on_derived(*credential);
  }

  std::shared_ptr<const StoredToken> token;
  proto::sasl::ScramHash hash = proto::sasl::ScramHash::kSha256;
  const proto::sasl::ScramCredential* credential = nullptr;

  // Only the shard uses these.
  TokenLogin* login = nullptr;
  std::shared_ptr<Derivation> self;
  HelperJob job = HelperJob::bind<&Derivation::work, &Derivation::done>(this);
};

TokenLogin::TokenLogin(BrokerShard& here, proto::sasl::ScramHash hash, proto::sasl::ScramClientFirst first)
    : here_(here), hash_(hash), first_(std::move(first)) {}

TokenLogin::~TokenLogin() {
  if (derivation_ != nullptr) derivation_->login = nullptr;
}

Result<std::shared_ptr<const StoredToken>, std::string> TokenLogin::find_token() const {
  const TokenStore& tokens = *here_.catalog->tokens();
  if (!tokens.enabled()) return std::unexpected("delegation tokens need delegation.token.secret.key");
  const auto* found = tokens.by_id().find(first_.user);
  if (found == nullptr) return std::unexpected("the delegation token does not exist");
  if ((*found)->has_expired(here_.shard.loop().wall_ms())) return std::unexpected("the delegation token has expired");
  // Apache Kafka drops the type, so that the right to create tokens for Other:admin would yield User:admin.
  if (!(*found)->owner.starts_with("User:")) return std::unexpected("the owner of the delegation token is not a User");
  return *found;
}

void TokenLogin::challenge(const ConnectionInfo& connection, Exchange::Callback done) {
  auto token = find_token();
  if (!token) return done(invalid_credentials(first_.user, token.error()));
  derivation_ = std::make_shared<Derivation>();
  derivation_->token = std::move(*token);
  derivation_->hash = hash_;
  derivation_->login = this;
  if (!here_.helpers->submit(here_.shard, derivation_->job, turn_of(connection, Derivation::kCostNs)))
    return done(temporary_failure("the worker pool is full"));
  derivation_->self = derivation_;
  done_ = std::move(done);
}

void TokenLogin::on_derived(const proto::sasl::ScramCredential& credential) {
  server_.emplace(hash_, first_, credential, proto::sasl::random_nonce());
  Step step;
  step.kind = Step::Kind::kChallenge;
  step.token = server_->first_message();
  std::exchange(done_, nullptr)(std::move(step));
}

Step TokenLogin::verify(std::string_view message) const {
  // The token may have expired since the challenge.
  const auto token = find_token();
  if (!token) return invalid_credentials(first_.user, token.error());
  auto signature = server_->final_message(message);
  if (!signature) {
    return invalid_credentials(first_.user, signature.error() +
                                                "; check the token's HMAC, and that all nodes have the same "
                                                "delegation.token.secret.key");
  }
  Step step;
  step.kind = Step::Kind::kSuccess;
  step.token = std::move(*signature);
  step.token_owner = (*token)->owner;
  step.user = split_principal(step.token_owner).second;
  step.expires_ms = (*token)->expires_ms;
  return step;
}

}  // namespace pelton::broker::sasl
