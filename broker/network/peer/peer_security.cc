#include "broker/network/peer/peer_security.h"

#include <cstdint>
#include <ctime>
#include <optional>
#include <string>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/peer/peer_shard.h"
#include "broker/security/sasl/sasl_shard.h"
#include "broker/security/tls/renewal_check.h"
#include "client/net/sasl_authenticator.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"
#include "reactor/tls/certificate_info.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker {

struct PeerSecurity::Current {
  Current(Loop& loop, std::shared_ptr<const PeerSettings> loaded)
      : settings(std::move(loaded)), credentials(loop, settings->config) {}

  std::shared_ptr<const PeerSettings> settings;
  client::detail::SaslCredentials credentials;
};

// It uses the newest credentials for each new connection. A re-authentication must not change the principal.
class PeerSecurity::Login final : public client::detail::Authenticator {
 public:
  explicit Login(const std::shared_ptr<Current>& newest) : newest_(newest) {}

  void authenticate(client::detail::Connection& connection) override {
    if (!connection.was_established()) {
      used_ = newest_;
      login_.emplace(*used_->settings->config.sasl, used_->credentials);
    }
    login_->authenticate(connection);
  }
  void cancel() override { login_->cancel(); }

 private:
  const std::shared_ptr<Current>& newest_;
  std::shared_ptr<Current> used_;
  std::optional<client::detail::SaslAuthenticator> login_;
};

// A worker thread reads the source of one listener every second, and owns all fields meanwhile.
class PeerSecurity::Watch {
 public:
  Watch(PeerSecurity& owner, PeerListener listener, std::shared_ptr<const PeerSettings> settings)
      : owner_(owner),
        here_(owner.here_),
        listener_(listener),
        setup_(owner.sasl_.setup()),
        in_use_(std::move(settings)),
        tried_(in_use_->source) {
    wait();
  }

 private:
  void wait() { here_.start_timer(timer_, ns_of_ms(1'000)); }

  void submit() {
    if (here_.stopping) return;
    config_ = here_.catalog->broker_config();
    if (listener_ == PeerListener::kInterBroker) opened_ = owner_.sasl_.opened_with(in_use_->source.listener);
    if (!here_.helpers->submit(here_.shard, job_, {})) wait();
  }

  // A source counts when it has been read twice in a row, because a file may be half written at first.
  void load(HelperContext& /*context*/) {
    loaded_ = nullptr;
    PeerSource source = PeerSource::read(*config_, *setup_, listener_);
    if (opened_) source.keep_accepted_login(in_use_->source, *opened_, *setup_);
    if (retry_s_ && std::time(nullptr) >= *retry_s_) tried_ = PeerSource();
    if (std::exchange(previous_, source) != source || std::exchange(tried_, source) == source) return;
    loaded_ = PeerSettings::load(source);
    if (const auto why = loaded_ ? objection_to(**loaded_) : std::nullopt)
      loaded_ = std::unexpected(fmt::format("connections to listener {} of other nodes: {}", source.listener, *why));
    retry_s_ = renewal_deferred_until(in_use_->config.tls.get(), loaded_ ? (*loaded_)->config.tls.get() : nullptr);
    if (!retry_s_) return;
    loaded_ = nullptr;
    log_warn("The new client certificate for listener {} is not valid before {}; keeping the previous one until then",
             source.listener, utc_date(*retry_s_));
  }

  // Returns nothing if the settings may replace those in use.
  [[nodiscard]] std::optional<std::string> objection_to(const PeerSettings& next) const {
    if (next.has_expired_certificate() && !in_use_->has_expired_certificate())
      return "the new client certificate has expired; supply a valid one";
    const SslTexts texts(config_->layers, next.source.listener);
    if (auto usable = check_renewal(in_use_->config.tls.get(), next.config.tls.get(), texts, *config_); !usable)
      return usable.error();
    if (in_use_->subject().empty() || next.subject() == in_use_->subject()) return std::nullopt;
    if (texts.flag("ssl.allow.dn.changes")) return std::nullopt;
    return "the client certificate's subject changes, which needs ssl.allow.dn.changes=true or a restart";
  }

  void publish(Shard& shard) {
    if (here_.stopping) return;
    wait();
    if (!loaded_) return log_error("Keeping the previous security settings for {}", printable(loaded_.error()));
    if (*loaded_ == nullptr) return;
    in_use_ = *loaded_;
    auto install = [&all = owner_.all_, listener = listener_, settings = in_use_](BrokerShard& there) {
      all[there.shard.id()].security().use(listener, settings);
    };
    for (ShardId id = 0; id < shard.count(); ++id) here_.calls.post(id, install);
    log_info("Loaded new security settings for connections to listener {} of other nodes", in_use_->source.listener);
  }

  PeerSecurity& owner_;
  BrokerShard& here_;
  const PeerListener listener_;
  const std::shared_ptr<const sasl::SaslSetup> setup_;
  std::shared_ptr<const BrokerConfig> config_;
  std::shared_ptr<const BrokerConfig> opened_;
  std::shared_ptr<const PeerSettings> in_use_;
  PeerSource tried_;
  PeerSource previous_;
  std::optional<int64_t> retry_s_;  // The certificate of tried_ becomes valid at this Unix time.
  Result<std::shared_ptr<const PeerSettings>, std::string> loaded_;  // It is null if nothing has changed.
  Timer timer_ = Timer::bind<&Watch::submit>(this);
  HelperJob job_ = HelperJob::bind<&Watch::load, &Watch::publish>(this);
};

PeerSecurity::PeerSecurity(BrokerShard& here, const Sharded<PeerShard>& all, sasl::SaslShard& sasl)
    : here_(here), all_(all), sasl_(sasl) {}

PeerSecurity::~PeerSecurity() = default;

void PeerSecurity::start(const AllPeerSettings& settings) {
  for (size_t i = 0; i < settings.size(); ++i) {
    if (settings[i] == nullptr) continue;
    auto listener = static_cast<PeerListener>(i);
    use(listener, settings[i]);
    if (here_.shard.id() == kCatalogShard) watches_[i] = std::make_unique<Watch>(*this, listener, settings[i]);
  }
}

void PeerSecurity::use(PeerListener listener, std::shared_ptr<const PeerSettings> settings) {
  current_[std::to_underlying(listener)] = std::make_shared<Current>(here_.shard.loop(), std::move(settings));
}

void PeerSecurity::apply(PeerListener listener, client::detail::ClientConfig& config) const {
  const auto& current = current_[std::to_underlying(listener)];
  if (current == nullptr) return;
  config.tls = current->settings->config.tls;
  config.verify_host_name = current->settings->source.verify_host_name;
}

std::unique_ptr<client::detail::Authenticator> PeerSecurity::authenticator(PeerListener listener) {
  const auto& current = current_[std::to_underlying(listener)];
  if (current == nullptr || !current->settings->source.sasl) return nullptr;
  return std::make_unique<Login>(current);
}

}  // namespace pelton::broker
