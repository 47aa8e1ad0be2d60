#include "broker/security/kerberos/provider.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "broker/core/config/java_properties.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/resources.h"
#include "broker/security/kerberos/gssapi_mechanism.h"
#include "proto/kerberos/login_options.h"

namespace pelton::broker::kerberos {
namespace {

// These threads come in addition to the worker pool, and all logins lock the same replay cache.
constexpr int kMaxLoginThreads = 16;

Result<AcceptorSettings, std::string> read_acceptor_settings(const sasl::MechanismSettings& settings) {
  if (settings.jaas.empty()) {
    return std::unexpected(fmt::format(
        "there is no Krb5LoginModule entry; set {}, or name a JAAS file with a KafkaServer section in KAFKA_OPTS",
        listener_key(settings.listener, "gssapi.sasl.jaas.config")));
  }
  auto options = proto::kerberos::read_login_options(settings.jaas.front());
  if (!options) return std::unexpected(options.error());
  if (!options->use_keytab || options->principal.empty())
    return std::unexpected("the Krb5LoginModule of a listener needs the options useKeyTab=true and principal");
  sasl::SaslSetting setting = settings.get("sasl.kerberos.principal.to.local.rules");
  auto rules = NameRules::parse(setting.text);
  if (!rules) return std::unexpected(fmt::format("{}: {}", setting.name, rules.error()));
  return AcceptorSettings{std::move(options->principal), std::move(options->keytab), std::move(*rules)};
}

class Provider final : public sasl::GssapiProvider {
 public:
  Provider(size_t shards, int threads) : shards_(shards), threads_(threads) {}

  [[nodiscard]] Result<void, std::string> check(const sasl::MechanismSettings& settings) const override {
    auto read = read_acceptor_settings(settings);
    if (!read) return std::unexpected(read.error());
    if (auto credential = acquire_credential(*read); !credential) return std::unexpected(credential.error());
    return {};
  }

  [[nodiscard]] sasl::MechanismFactory::result_type make(const sasl::MechanismSettings& settings) const override {
    auto read = read_acceptor_settings(settings);
    if (!read) return std::unexpected(read.error());
    std::call_once(created_, [this] {
      workers_.emplace(shards_, HelperThreads::Options{.threads = threads_},
                       [](const std::atomic<bool>& /*stopping*/) { return std::make_unique<HelperContext>(); });
    });
    return make_gssapi(std::move(*read), *workers_);
  }

 private:
  const size_t shards_;
  const int threads_;
  mutable std::once_flag created_;
  mutable std::optional<HelperThreads> workers_;
};

}  // namespace

void select_krb5_conf(const ConfigLayers& layers) {
  std::string path = java::property(layers.java, java::kKrb5Conf);
  if (!path.empty()) ::setenv("KRB5_CONFIG", path.c_str(), 1);
}

std::shared_ptr<const sasl::GssapiProvider> make_provider(const BrokerConfig& config) {
  return std::make_shared<const Provider>(static_cast<size_t>(config.shards),
                                          std::min(worker_thread_count(config), kMaxLoginThreads));
}

}  // namespace pelton::broker::kerberos
