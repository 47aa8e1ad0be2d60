#include "broker/security/oauth/oauthbearer.h"

#include <fmt/format.h>

#include <cstdint>
#include <utility>

#include "broker/core/common/helper_turn.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/oauth/initial_response.h"
#include "broker/security/oauth/jwt.h"
#include "broker/security/oauth/key_source.h"
#include "broker/security/oauth/settings.h"
#include "broker/security/sasl/temporary_failure.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker::oauth {
namespace {

constexpr std::string_view kErrorChallenge = R"({"status":"invalid_token"})";
constexpr std::string_view kInvalidCredentials =
    "Authentication failed during authentication due to invalid credentials with SASL mechanism OAUTHBEARER";

constexpr uint64_t kValidationCostNs = 1'000'000;
// Clients treat a failed login as fatal, so a login with an unknown key waits this long for a newer key set.
constexpr uint64_t kMaxKeyWaitNs = 5'000'000'000;
// Waiting logins poll, so that the thread of the key source needs no pointer to a shard.
constexpr uint64_t kKeyPollNs = 25'000'000;

struct Validator {
  explicit Validator(Settings settings) : rules(std::move(settings.rules)), source(std::move(settings.keys)) {}

  const ClaimRules rules;
  KeySource source;
};

class BearerExchange;

// Validates one token on the worker pool. It keeps itself alive there, because its exchange may end at any time.
struct Validation {
  void work(HelperContext& /*context*/) {
    KeySource::Current current = validator->source.current();
    key_version = current.version;
    if (current.keys != nullptr) {
      result = validate_token(token, *current.keys, validator->rules, now_s);
    } else {
      result = std::unexpected(Rejection{.reason = "no key set is loaded yet", .subject = {}, .key_may_be_new = true});
    }
    if (!result && result.error().key_may_be_new && awaited_load == 0)
      awaited_load = validator->source.request_refresh();
  }
  void done(Shard& here);

  std::shared_ptr<Validator> validator;
  std::string token;
  int64_t now_s = 0;
  Result<Identity, Rejection> result;
  uint64_t key_version = 0;   // The result was computed with this version of the key set.
  uint64_t awaited_load = 0;  // This load of the key source could bring the token's key.

  // Only the shard uses these.
  BearerExchange* exchange = nullptr;
  std::shared_ptr<Validation> self;
  HelperJob job = HelperJob::bind<&Validation::work, &Validation::done>(this);
};

class BearerExchange final : public sasl::Exchange {
 public:
  BearerExchange(std::shared_ptr<Validator> validator, BrokerShard& here, const HelperTurn& turn)
      : validator_(std::move(validator)), here_(here), turn_(turn) {}
  BearerExchange(const BearerExchange&) = delete;
  BearerExchange& operator=(const BearerExchange&) = delete;
  ~BearerExchange() override {
    if (validation_ != nullptr) validation_->exchange = nullptr;
    here_.shard.loop().timers().cancel(key_poll_);
  }

  void step(Bytes token, Callback done) override {
    done_ = std::move(done);
    // After the error challenge, the exchange can only fail. Each attempt therefore costs a connection.
    if (validation_ != nullptr) return finish(rejection_step(sasl::Step::Kind::kFailure));
    Result<InitialResponse, std::string> response = parse_initial_response(as_text(token));
    if (!response) return fail(kInvalidCredentials, std::move(response.error()));
    authorization_id_ = std::move(response->authorization_id);
    key_deadline_ns_ = here_.shard.loop().now_ns() + kMaxKeyWaitNs;
    validation_ = std::make_shared<Validation>();
    validation_->validator = validator_;
    validation_->token = response->token;
    validation_->exchange = this;
    submit();
  }

  void on_validated() {
    const Result<Identity, Rejection>& result = validation_->result;
    if (!result && result.error().key_may_be_new) return await_keys();
    if (!result) return finish(rejection_step(sasl::Step::Kind::kChallenge));
    if (!authorization_id_.empty() && authorization_id_ != result->subject)
      return fail(fmt::format("Authentication failed: Client requested an authorization id ({:.256}) that is different "
                              "from the token's principal name ({})",
                              authorization_id_, result->subject),
                  "the authorization id differs from the token's subject", result->subject);
    sasl::Step success;
    success.kind = sasl::Step::Kind::kSuccess;
    success.user = result->subject;
    success.expires_ms = result->expires_ms;
    finish(std::move(success));
  }

 private:
  void submit() {
    validation_->now_s = here_.shard.loop().wall_ms() / 1'000;
    if (!here_.helpers->submit(here_.shard, validation_->job, turn_))
      return finish(sasl::temporary_failure("the worker pool is full"));
    validation_->self = validation_;
  }

  void await_keys() {
    Loop& loop = here_.shard.loop();
    if (loop.now_ns() >= key_deadline_ns_) return finish(rejection_step(sasl::Step::Kind::kChallenge));
    // The order of these two reads ensures that the keys of a finished load are seen.
    bool finished = validator_->source.has_finished(validation_->awaited_load);
    if (validator_->source.version() != validation_->key_version) return submit();
    if (finished) return finish(rejection_step(sasl::Step::Kind::kChallenge));
    loop.timers().start(key_poll_, loop.now_ns() + kKeyPollNs);
  }

  // The client gets the same text whatever is wrong with its token.
  [[nodiscard]] sasl::Step rejection_step(sasl::Step::Kind kind) const {
    sasl::Step step;
    step.kind = kind;
    (kind == sasl::Step::Kind::kChallenge ? step.token : step.message) = kErrorChallenge;
    if (!validation_->result) {
      step.user = validation_->result.error().subject;
      step.reason = validation_->result.error().reason;
    }
    return step;
  }

  void fail(std::string_view message, std::string reason, std::string user = {}) {
    sasl::Step failure;
    failure.user = std::move(user);
    failure.message = message;
    failure.reason = std::move(reason);
    finish(std::move(failure));
  }

  // The callback may destroy this exchange.
  void finish(sasl::Step step) { std::exchange(done_, nullptr)(std::move(step)); }

  const std::shared_ptr<Validator> validator_;
  BrokerShard& here_;
  const HelperTurn turn_;
  Callback done_;
  std::string authorization_id_;
  std::shared_ptr<Validation> validation_;
  uint64_t key_deadline_ns_ = 0;
  Timer key_poll_ = Timer::bind<&BearerExchange::await_keys>(this);
};

void Validation::done(Shard& /*here*/) {
  std::shared_ptr<Validation> alive = std::move(self);
  if (exchange != nullptr) exchange->on_validated();
}

class BearerMechanism final : public sasl::Mechanism {
 public:
  explicit BearerMechanism(std::shared_ptr<Validator> validator) : validator_(std::move(validator)) {}

  [[nodiscard]] std::unique_ptr<sasl::Exchange> start(BrokerShard& here,
                                                      const ConnectionInfo& connection) const override {
    return std::make_unique<BearerExchange>(validator_, here, turn_of(connection, kValidationCostNs));
  }

 private:
  std::shared_ptr<Validator> validator_;
};

}  // namespace

Result<std::shared_ptr<const sasl::Mechanism>, std::string> make_oauthbearer(const sasl::MechanismSettings& settings) {
  Result<Settings, std::string> read = read_settings(settings);
  if (!read) return std::unexpected(std::move(read.error()));
  std::string name = read->keys.name;
  bool keys_in_file = read->keys_in_file;
  auto validator = std::make_shared<Validator>(std::move(*read));
  Result<void, std::string> started;
  if (keys_in_file) started = validator->source.load();
  if (started) started = validator->source.start();
  if (!started)
    return std::unexpected(
        fmt::format("Listener {} cannot load the key set {} (sasl.oauthbearer.jwks.endpoint.url): {}",
                    settings.listener, name, started.error()));
  return std::make_shared<const BearerMechanism>(std::move(validator));
}

}  // namespace pelton::broker::oauth
