// The server side of PLAIN (RFC 4616).
#include "proto/sasl/plain.h"

#include <functional>
#include <map>

#include "broker/security/sasl/password_mechanisms.h"

namespace pelton::broker::sasl {
namespace {

// Comparing digests takes the same time whatever the length of the right password is.
using PasswordDigests = std::map<std::string, std::string, std::less<>>;

std::string password_digest(std::string_view password) {
  return proto::sasl::digest(proto::sasl::ScramHash::kSha256, password);
}

class PlainExchange final : public Exchange {
 public:
  explicit PlainExchange(std::shared_ptr<const PasswordDigests> users) : users_(std::move(users)) {}

  void step(Bytes token, Callback done) override { done(verify(as_text(token))); }

 private:
  [[nodiscard]] Step verify(std::string_view token) const {
    if (token.size() > kMaxPasswordMessageBytes) return invalid_message("", "the PLAIN message is too long");
    auto message = proto::sasl::parse_plain_message(token);
    if (!message) return invalid_message("", "the PLAIN message is malformed, or its user or password is empty");
    if (!message->authorization_id.empty() && message->authorization_id != message->user)
      return invalid_message(message->user, "the authorization id differs from the user name");
    std::string offered = password_digest(message->password);
    auto user = users_->find(message->user);
    bool known = user != users_->end();
    bool equal = proto::sasl::secrets_equal(offered, known ? user->second : offered);
    if (!known || !equal)
      return invalid_credentials(message->user, known ? "the password is wrong" : "the user does not exist");
    return {.kind = Step::Kind::kSuccess, .user = user->first};
  }

  std::shared_ptr<const PasswordDigests> users_;
};

class PlainMechanism final : public Mechanism {
 public:
  explicit PlainMechanism(PasswordDigests users) : users_(std::make_shared<const PasswordDigests>(std::move(users))) {}

  [[nodiscard]] std::unique_ptr<Exchange> start(BrokerShard&, const ConnectionInfo&) const override {
    return std::make_unique<PlainExchange>(users_);
  }
  [[nodiscard]] bool lacks_configured_users() const override { return users_->empty(); }

 private:
  std::shared_ptr<const PasswordDigests> users_;
};

}  // namespace

std::shared_ptr<const Mechanism> make_plain(std::span<const proto::sasl::JaasEntry> entries) {
  constexpr std::string_view kPrefix = "user_";
  PasswordDigests users;
  for (const proto::sasl::JaasEntry& entry : entries) {
    for (const auto& [option, password] : entry.options) {
      if (option.starts_with(kPrefix)) users.try_emplace(option.substr(kPrefix.size()), password_digest(password));
    }
  }
  return std::make_shared<PlainMechanism>(std::move(users));
}

}  // namespace pelton::broker::sasl
