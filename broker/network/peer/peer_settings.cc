#include "broker/network/peer/peer_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <string_view>
#include <utility>

#include "broker/core/config/keys.h"
#include "broker/security/tls/cipher_suites.h"
#include "broker/security/tls/crl_cache.h"
#include "client/config/tls_config.h"
#include "proto/kerberos/library.h"
#include "reactor/base/log.h"
#include "reactor/tls/certificate_info.h"
#include "reactor/tls/subject_name.h"
#include "reactor/tls/tls_context.h"

namespace pelton::broker {
namespace {

using SourceStatus = Result<void, std::string>;

void read_tls_source(const ConfigLayers& layers, PeerSource& source) {
  SslTexts texts(layers, source.listener);
  source.stores = StoreFiles::read(texts).digest;
  source.revocation = texts.revocation();
  for (std::string_view key :
       {"ssl.cipher.suites", "ssl.enabled.protocols", "ssl.key.password", "ssl.keystore.certificate.chain",
        "ssl.keystore.key", "ssl.keystore.location", "ssl.keystore.password", "ssl.truststore.certificates",
        "ssl.truststore.location", "ssl.truststore.password"}) {
    if (texts.given(key)) source.properties.emplace(key, texts.value(key));
  }
  constexpr std::string_view kIdentification = "ssl.endpoint.identification.algorithm";
  const std::string* algorithm = text_of(layers, listener_key(source.listener, kIdentification));
  if (algorithm == nullptr) algorithm = text_of(layers, kIdentification);
  source.verify_host_name = algorithm == nullptr || !trimmed(*algorithm).empty();
}

SourceStatus read_token_source(const sasl::MechanismSettings& settings, PeerSource& source) {
  constexpr std::string_view kUrl = "sasl.oauthbearer.token.endpoint.url";
  sasl::SaslSetting url = settings.get(kUrl);
  if (!url.text.starts_with("file:")) {
    return std::unexpected(fmt::format(
        "the broker reads its own OAUTHBEARER token only from a file; set {}=file:/path/of/token", url.name));
  }
  source.properties.emplace(kUrl, url.text);
  // The entry can hold SASL extensions.
  sasl::SaslSetting jaas = settings.get("sasl.jaas.config");
  if (jaas.name.ends_with(".oauthbearer.sasl.jaas.config")) source.properties.emplace("sasl.jaas.config", jaas.text);
  return {};
}

SourceStatus read_password(const sasl::SaslSetup& setup, sasl::MechanismSettings& settings, PeerSource& source) {
  if (auto loaded = setup.load_jaas(settings); !loaded) return loaded;
  for (std::string_view option : {"username", "password"}) {
    const std::string* value = settings.jaas_option(option);
    if (value == nullptr || value->empty()) {
      return std::unexpected(fmt::format(
          "the broker's own login needs the option {} in {}, or in the KafkaServer section of the JAAS file", option,
          listener_key(settings.listener, fmt::format("{}.sasl.jaas.config", settings.mechanism))));
    }
    source.properties.emplace(fmt::format("sasl.{}", option), *value);
  }
  return {};
}

SourceStatus read_kerberos(const sasl::SaslSetup& setup, sasl::MechanismSettings& settings,
                           std::string_view mechanism_key, PeerSource& source) {
  if (auto loaded = setup.load_jaas(settings); !loaded) return loaded;
  if (settings.jaas.empty()) {
    return std::unexpected(
        fmt::format("{} is GSSAPI, which needs a Krb5LoginModule in {}, or in the KafkaServer section of the JAAS file",
                    mechanism_key, listener_key(settings.listener, "gssapi.sasl.jaas.config")));
  }
  auto kerberos = client::detail::KerberosSettings::from_jaas(settings.jaas.front(),
                                                              settings.get("sasl.kerberos.service.name").text);
  if (!kerberos) return std::unexpected(kerberos.error());
  source.kerberos = std::move(*kerberos);
  return {};
}

// A shard may destroy the login, so the destructor must not wait for its thread.
client::detail::SaslConfig kerberos_config(const client::detail::KerberosSettings& settings) {
  client::detail::SaslConfig config;
  config.mechanism = client::detail::SaslMechanism::kGssapi;
  config.username = settings.login.principal;
  config.kerberos = std::make_shared<client::detail::KerberosLogin>(settings, std::chrono::seconds(0));
  return config;
}

SourceStatus read_sasl_source(const ConfigLayers& layers, const sasl::SaslSetup& setup, PeerListener kind,
                              PeerSource& source) {
  bool to_brokers = kind == PeerListener::kInterBroker;
  sasl::MechanismSettings settings{layers, source.listener};
  sasl::SaslSetting mechanism =
      settings.get(to_brokers ? "sasl.mechanism.inter.broker.protocol" : "sasl.mechanism.controller.protocol");
  const std::string& name = mechanism.text;
  if (name != "PLAIN" && name != "SCRAM-SHA-256" && name != "SCRAM-SHA-512" && name != "OAUTHBEARER" &&
      name != "GSSAPI") {
    return std::unexpected(
        fmt::format("{} is {}, which is not supported; use GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or "
                    "OAUTHBEARER",
                    mechanism.name, name));
  }
  sasl::SaslSetting enabled = settings.get("sasl.enabled.mechanisms");
  if (to_brokers && std::ranges::count(split_list(enabled.text), name) == 0) {
    return std::unexpected(fmt::format("{}={} is not in {}", mechanism.name, name, enabled.name));
  }
  settings.mechanism = name;
  if (name == "GSSAPI") return read_kerberos(setup, settings, mechanism.name, source);
  source.properties.emplace("sasl.mechanism", name);
  return name == "OAUTHBEARER" ? read_token_source(settings, source) : read_password(setup, settings, source);
}

}  // namespace

PeerSource PeerSource::read(const BrokerConfig& config, const sasl::SaslSetup& setup, PeerListener kind) {
  const ClusterConfig& cluster = config.cluster;
  PeerSource source;
  if (kind == PeerListener::kController) {
    source = {cluster.controller_listener, cluster.controller_tls, cluster.controller_sasl};
  } else if (auto own = std::ranges::find(config.listeners, config.inter_broker_listener, &ListenerConfig::name);
             own != config.listeners.end()) {
    source = {own->name, own->tls, own->sasl};
  }
  if (source.tls) read_tls_source(config.layers, source);
  if (source.sasl) {
    if (auto done = read_sasl_source(config.layers, setup, kind, source); !done) source.error = done.error();
  }
  return source;
}

void PeerSource::keep_accepted_login(const PeerSource& previous, const BrokerConfig& opened,
                                     const sasl::SaslSetup& setup) {
  const auto is_plain = [](const PeerSource& source) {
    return source.properties.contains("sasl.password") && source.properties.at("sasl.mechanism") == "PLAIN";
  };
  sasl::MechanismSettings settings{opened.layers, listener};
  settings.mechanism = "PLAIN";
  if (!is_plain(*this) || !is_plain(previous) || !setup.load_jaas(settings)) return;
  const auto accepts = [&](const PeerSource& source) {
    const std::string* password = settings.jaas_option("user_" + source.properties.at("sasl.username"));
    return password != nullptr && *password == source.properties.at("sasl.password");
  };
  if (accepts(*this) || !accepts(previous)) return;
  for (const char* key : {"sasl.username", "sasl.password"}) properties[key] = previous.properties.at(key);
}

Result<std::shared_ptr<const PeerSettings>, std::string> PeerSettings::load(const PeerSource& source) {
  auto failure = [&](std::string_view why) {
    return std::unexpected(fmt::format("connections to listener {} of other nodes: {}", source.listener, why));
  };
  if (!source.error.empty()) return failure(source.error);
  if (source.kerberos && !proto::kerberos::load_library()) return failure(proto::kerberos::load_library().error());
  auto revocation = CrlCache::shared(source.revocation);
  if (!revocation) return failure(revocation.error());
  client::Properties properties;
  for (const auto& [name, value] : source.properties) properties.set(name, value);
  client::detail::PropertyReader reader(properties);
  auto settings = std::make_shared<PeerSettings>();
  settings->source = source;
  settings->config.tls = client::detail::read_tls_config(reader, source.tls, *revocation);
  settings->config.sasl =
      source.kerberos ? kerberos_config(*source.kerberos) : client::detail::read_sasl_config(reader, source.sasl, {});
  if (client::Error error = reader.finish()) return failure(error.message());
  return settings;
}

std::string PeerSettings::subject() const {
  const X509* certificate = config.tls ? SSL_CTX_get0_certificate(config.tls->get()) : nullptr;
  return certificate != nullptr ? subject_name(certificate) : "";
}

bool PeerSettings::has_expired_certificate() const {
  const X509* certificate = config.tls ? SSL_CTX_get0_certificate(config.tls->get()) : nullptr;
  return certificate != nullptr && not_after_s(certificate) <= std::time(nullptr);
}

Result<AllPeerSettings, std::string> load_peer_settings(const BrokerConfig& config, const sasl::SaslSetup& setup) {
  AllPeerSettings all;
  if (!config.cluster.has_other_brokers()) return all;
  for (PeerListener kind : {PeerListener::kController, PeerListener::kInterBroker}) {
    PeerSource source = PeerSource::read(config, setup, kind);
    if (!source.tls && !source.sasl) continue;
    auto settings = PeerSettings::load(source);
    if (!settings) return std::unexpected(settings.error());
    all[std::to_underlying(kind)] = std::move(*settings);
    // The warnings of the inter-broker listener are logged when it opens.
    if (kind != PeerListener::kController || !source.tls) continue;
    const TlsVersions versions = tls_versions(SslTexts(config.layers, source.listener)).value_or(TlsVersions{});
    for (const std::string& warning : versions.warnings) log_warn("Listener {}: {}", source.listener, warning);
  }
  return all;
}

}  // namespace pelton::broker
