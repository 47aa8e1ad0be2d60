#include "broker/security/kerberos/gssapi_mechanism.h"

#include <atomic>
#include <cstddef>
#include <string>
#include <utility>

#include "broker/core/common/helper_turn.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/sasl/password_mechanisms.h"
#include "broker/security/sasl/temporary_failure.h"

namespace pelton::broker::kerberos {
namespace {

// Active Directory, whose tickets list the user's groups, allows tokens of up to this size.
constexpr size_t kMaxGssapiTokenBytes = 65'535;

// It keeps itself alive while a worker has it, because its exchange may end at any time.
struct Login {
  explicit Login(std::shared_ptr<const AcceptorSettings> settings) : acceptor(std::move(settings)) {}

  void work(HelperContext& /*context*/) {
    if (claim_token()) result = acceptor.step(std::exchange(token, {}));
  }
  // The job cannot leave the queue, and the tokens of closed connections would fill 512 MiB per shard there.
  void abandon() {
    abandoned = true;
    if (claim_token()) std::string().swap(token);
  }
  bool claim_token() { return token_waits.exchange(false); }
  void on_done(Shard& /*here*/) {
    std::shared_ptr<Login> alive = std::move(self);
    if (!abandoned) std::exchange(done, nullptr)(std::move(result));
  }

  Acceptor acceptor;
  std::string token;
  sasl::Step result;
  std::atomic<bool> token_waits{false};  // The thread that clears it owns the token.

  // Only the shard uses these.
  bool abandoned = false;
  sasl::Exchange::Callback done;
  std::shared_ptr<Login> self;
  HelperJob job = HelperJob::bind<&Login::work, &Login::on_done>(this);
};

class GssapiExchange final : public sasl::Exchange {
 public:
  GssapiExchange(std::shared_ptr<Login> login, HelperThreads& workers, Shard& shard, const HelperTurn& turn)
      : login_(std::move(login)), workers_(workers), shard_(shard), turn_(turn) {}
  GssapiExchange(const GssapiExchange&) = delete;
  GssapiExchange& operator=(const GssapiExchange&) = delete;
  ~GssapiExchange() override { login_->abandon(); }

  void step(Bytes token, Callback done) override {
    if (token.size() > kMaxGssapiTokenBytes) return done(sasl::invalid_message({}, "the Kerberos token is too large"));
    login_->token = as_text(token);
    login_->token_waits = true;
    if (!workers_.submit(shard_, login_->job, turn_))
      return done(sasl::temporary_failure("too many Kerberos logins are waiting"));
    login_->done = std::move(done);
    login_->self = login_;
  }

 private:
  const std::shared_ptr<Login> login_;
  HelperThreads& workers_;
  Shard& shard_;
  const HelperTurn turn_;
};

class GssapiMechanism final : public sasl::Mechanism {
 public:
  GssapiMechanism(AcceptorSettings settings, HelperThreads& workers)
      : settings_(std::make_shared<const AcceptorSettings>(std::move(settings))), workers_(workers) {}

  [[nodiscard]] std::unique_ptr<sasl::Exchange> start(BrokerShard& here,
                                                      const ConnectionInfo& connection) const override {
    return std::make_unique<GssapiExchange>(std::make_shared<Login>(settings_), workers_, here.shard,
                                            turn_of(connection));
  }

 private:
  const std::shared_ptr<const AcceptorSettings> settings_;
  HelperThreads& workers_;
};

}  // namespace

std::shared_ptr<const sasl::Mechanism> make_gssapi(AcceptorSettings settings, HelperThreads& workers) {
  return std::make_shared<const GssapiMechanism>(std::move(settings), workers);
}

}  // namespace pelton::broker::kerberos
