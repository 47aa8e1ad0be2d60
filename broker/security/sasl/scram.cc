// The server side of SCRAM-SHA-256 and SCRAM-SHA-512, with the credentials of the catalog.
#include "proto/sasl/scram.h"

#include <algorithm>
#include <optional>

#include "broker/core/metadata/scram_users.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/sasl/password_mechanisms.h"
#include "broker/security/sasl/token_login.h"

namespace pelton::broker::sasl {
namespace {

using proto::sasl::ScramCredential;
using proto::sasl::ScramHash;

// Returns a credential for a user that does not exist. It has the iterations and the form of salt of a real user. The
// salt is derived from the id of the metadata directory, which only authenticated clients can learn, so it stays the
// same on every shard and after a restart, as a real salt does.
ScramCredential decoy_credential(const BrokerShard& here, ScramHash hash, std::string_view user) {
  std::string key = here.log_dirs.metadata().directory_id().to_string().append(proto::sasl::mechanism_name(hash));
  std::string entropy = proto::sasl::hmac(ScramHash::kSha512, key, user);
  std::string no_key(proto::sasl::digest_size(hash), '\0');
  ScramCredential decoy{proto::sasl::java_style_salt(entropy), no_key, no_key, proto::sasl::kMinScramIterations};
  const ScramUsers::ByUser& users = here.catalog->scram_users()->of(hash);
  if (users.empty()) return decoy;
  const ScramCredential& model = *users.begin()->second;
  decoy.iterations = model.iterations;
  auto is_base36 = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z'); };
  if (!std::ranges::all_of(model.salt, is_base36)) decoy.salt = entropy.substr(0, model.salt.size());
  return decoy;
}

class ScramExchange final : public Exchange {
 public:
  ScramExchange(BrokerShard& here, const ConnectionInfo& connection, ScramHash hash)
      : here_(here), connection_(connection), hash_(hash) {}

  void step(Bytes token, Callback done) override {
    if (token.size() > kMaxPasswordMessageBytes) return done(invalid_message("", "the SCRAM message is too long"));
    if (server_) return done(verify(as_text(token)));
    if (token_login_) return done(token_login_->verify(as_text(token)));
    auto first = proto::sasl::parse_client_first(as_text(token));
    if (!first) return done(invalid_message("", first.error()));
    if (!first->authorization_id.empty() && first->authorization_id != first->user)
      return done(invalid_message(first->user, "the authorization id differs from the user name"));
    if (!first->token_authentication) return done(challenge(std::move(*first)));
    token_login_ = std::make_unique<TokenLogin>(here_, hash_, std::move(*first));
    token_login_->challenge(connection_, std::move(done));
  }

 private:
  Step challenge(proto::sasl::ScramClientFirst first) {
    // The decoy is computed for every user, so that the response time does not show which users exist.
    ScramCredential decoy = decoy_credential(here_, hash_, first.user);
    const ScramCredential* stored = here_.catalog->scram_users()->find(hash_, first.user);
    server_.emplace(hash_, std::move(first), stored != nullptr ? *stored : decoy, proto::sasl::random_nonce());
    return {.kind = Step::Kind::kChallenge, .token = server_->first_message()};
  }

  [[nodiscard]] Step verify(std::string_view message) const {
    const std::string& user = server_->client_first().user;
    auto signature = server_->final_message(message);
    // The credential may have been deleted or replaced since the challenge.
    const ScramCredential* stored = here_.catalog->scram_users()->find(hash_, user);
    if (stored == nullptr) return invalid_credentials(user, "the user has no credential for this mechanism");
    if (!signature) return invalid_credentials(user, signature.error());
    if (!proto::sasl::secrets_equal(stored->stored_key, server_->credential().stored_key))
      return invalid_credentials(user, "the credential was replaced during the login");
    return {.kind = Step::Kind::kSuccess, .token = std::move(*signature), .user = user};
  }

  BrokerShard& here_;
  const ConnectionInfo& connection_;
  ScramHash hash_;
  std::optional<proto::sasl::ScramServer> server_;
  std::unique_ptr<TokenLogin> token_login_;
};

class ScramMechanism final : public Mechanism {
 public:
  explicit ScramMechanism(ScramHash hash) : hash_(hash) {}

  [[nodiscard]] std::unique_ptr<Exchange> start(BrokerShard& here, const ConnectionInfo& connection) const override {
    return std::make_unique<ScramExchange>(here, connection, hash_);
  }
  [[nodiscard]] bool has_users(const BrokerShard& here) const override {
    return !here.catalog->scram_users()->of(hash_).empty() || here.catalog->tokens()->enabled();
  }

 private:
  ScramHash hash_;
};

}  // namespace

std::shared_ptr<const Mechanism> make_scram(ScramHash hash) { return std::make_shared<ScramMechanism>(hash); }

}  // namespace pelton::broker::sasl
