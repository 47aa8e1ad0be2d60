#include "broker/security/sasl/sasl_setup.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/core/config/java_properties.h"
#include "broker/core/config/keys.h"
#include "broker/security/sasl/password_mechanisms.h"
#include "proto/kerberos/login_options.h"

namespace pelton::broker::sasl {
namespace {

constexpr std::string_view kPlain = "PLAIN";
constexpr std::string_view kOauthBearer = "OAUTHBEARER";
constexpr std::string_view kJaasKey = "sasl.jaas.config";
constexpr std::string_view kKafkaPackage = "org.apache.kafka.common.security.";
constexpr std::string_view kGssapi = "GSSAPI";

// The class names are relative to kKafkaPackage.
struct BuiltInMechanism {
  std::string_view name;
  std::string_view login_module;      // It is empty for Krb5LoginModule, which belongs to the JDK.
  std::string_view callback_handler;  // It is empty if the mechanism checks the setting itself.
};

constexpr BuiltInMechanism kBuiltInMechanisms[] = {
    {kPlain, "plain.PlainLoginModule", "plain.internals.PlainServerCallbackHandler"},
    {"SCRAM-SHA-256", "scram.ScramLoginModule", "scram.internals.ScramServerCallbackHandler"},
    {"SCRAM-SHA-512", "scram.ScramLoginModule", "scram.internals.ScramServerCallbackHandler"},
    {kOauthBearer, "oauthbearer.OAuthBearerLoginModule", ""},
    {kGssapi, "", "authenticator.SaslServerCallbackHandler"},
};

const BuiltInMechanism* find_built_in(std::string_view name) {
  const auto* found = std::ranges::find(kBuiltInMechanisms, name, &BuiltInMechanism::name);
  return found == std::end(kBuiltInMechanisms) ? nullptr : found;
}

bool is_kafka_class(std::string_view name, std::string_view relative) {
  return name.starts_with(kKafkaPackage) && name.substr(kKafkaPackage.size()) == relative;
}

// An unsupported mechanism is skipped if a supported one remains, which admits nobody.
Result<std::vector<std::string>, std::string> enabled_mechanisms(const ConfigLayers& layers, std::string_view listener,
                                                                 std::vector<std::string>& skipped) {
  constexpr std::string_view kAdvice = "use GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER, in upper case";
  SaslSetting setting = MechanismSettings{layers, listener}.get("sasl.enabled.mechanisms");
  std::vector<std::string> names;
  for (std::string& name : split_list(setting.text)) {
    std::vector<std::string>& list = find_built_in(name) != nullptr ? names : skipped;
    if (std::ranges::count(list, name) == 0) list.push_back(std::move(name));
  }
  if (!names.empty()) return names;
  if (skipped.empty())
    return std::unexpected(fmt::format("listener {}: {} is empty; {}", listener, setting.name, kAdvice));
  return std::unexpected(fmt::format("listener {}: {} contains {}, which is not supported; {}", listener, setting.name,
                                     skipped.front(), kAdvice));
}

// Returns the Java property that forbids the login module, or an empty text. An allow list overrides a deny list.
std::string_view forbidding_property(const std::string& login_module, const ConfigTexts& properties) {
  auto lists_it = [&](std::string_view name) {
    return std::ranges::count(split_list(java::property(properties, name)), login_module) > 0;
  };
  if (properties.contains(java::kAllowedLoginModules))
    return lists_it(java::kAllowedLoginModules) ? "" : java::kAllowedLoginModules;
  return lists_it(java::kDisallowedLoginModules) ? java::kDisallowedLoginModules : "";
}

// Apache Kafka resolves ${provider:key} in a dynamic value. Used literally, it would be a guessable password.
bool has_dynamic_reference(const ConfigLayers& layers, const SaslSetting& setting) {
  if (!layers.dynamic_broker.contains(setting.name)) return false;
  std::string_view text = setting.text;
  for (size_t at = text.find("${"); at != std::string_view::npos; at = text.find("${", at + 1)) {
    size_t end = text.find('}', at);
    if (end == std::string_view::npos) return false;
    if (text.substr(at, end - at).contains(':')) return true;
    at = end;
  }
  return false;
}

bool is_from_files(const ConfigLayers& layers, const SaslSetting& setting) {
  auto found = layers.from_files.find(setting.name);
  return found != layers.from_files.end() && trimmed(found->second) == trimmed(setting.text);
}

// Ignoring a custom class would admit other users, or give them other names, than the operator intends.
Result<void, std::string> check_classes(const MechanismSettings& settings) {
  for (std::string_view key : {"principal.builder.class", "sasl.server.callback.handler.class",
                               "sasl.login.callback.handler.class", "sasl.login.class"}) {
    SaslSetting setting = settings.get(key);
    bool accepted = setting.text.empty() || setting.text.starts_with(kKafkaPackage);
    if (key == "principal.builder.class") {
      accepted = setting.text.empty() || setting.text == find_broker_key(key)->default_value;
    } else if (key == "sasl.server.callback.handler.class") {
      std::string_view handler = find_built_in(settings.mechanism)->callback_handler;
      // Kafka reads this key only with the mechanism's prefix, so a handler of another mechanism does no harm.
      bool is_own = setting.name == listener_key(settings.listener, fmt::format("{}.{}", settings.mechanism, key));
      if (is_own) accepted = setting.text.empty() || handler.empty() || is_kafka_class(setting.text, handler);
    }
    if (accepted) continue;
    return std::unexpected(
        fmt::format("listener {}: {}={}: Pelton cannot load Java classes; remove the key to use "
                    "the built-in authentication",
                    settings.listener, setting.name, setting.text));
  }
  return {};
}

}  // namespace

Result<std::shared_ptr<const SaslSetup>, std::string> SaslSetup::load(const BrokerConfig& config,
                                                                      const MechanismFactory& make_oauthbearer,
                                                                      std::shared_ptr<const GssapiProvider> gssapi) {
  auto setup = std::make_shared<SaslSetup>();
  setup->gssapi_ = std::move(gssapi);
  setup->jaas_file_ = JaasFile(config.layers.java);
  auto make_and_keep = [&](const MechanismSettings& settings) {
    auto mechanism = make_oauthbearer(settings);
    if (mechanism) setup->oauthbearer_[std::string(settings.listener)] = *mechanism;
    return mechanism;
  };
  for (const auto* group : {&config.listeners, &config.controller_listeners}) {
    for (const ListenerConfig& listener : *group) {
      if (!listener.sasl) continue;
      setup->check_gssapi(config.layers, listener.name);
      auto built = setup->build(config.layers, listener.name, make_and_keep);
      if (!built) return std::unexpected(built.error());
    }
  }
  return setup;
}

Result<ListenerSasl, std::string> SaslSetup::build(const ConfigLayers& layers, std::string_view listener) const {
  return build(layers, listener, [&](const MechanismSettings&) -> MechanismFactory::result_type {
    if (auto found = oauthbearer_.find(listener); found != oauthbearer_.end()) return found->second;
    return std::unexpected(fmt::format(
        "listener {}: OAUTHBEARER cannot be enabled dynamically; enable it in the file and restart the broker",
        listener));
  });
}

Result<ListenerSasl, std::string> SaslSetup::build(const ConfigLayers& layers, std::string_view listener,
                                                   const MechanismFactory& make_oauthbearer) const {
  ListenerSasl built;
  auto names = enabled_mechanisms(layers, listener, built.skipped);
  if (!names) return std::unexpected(names.error());
  for (const std::string& name : *names) {
    auto mechanism = build_mechanism({layers, listener, name}, make_oauthbearer);
    if (mechanism) {
      built.mechanisms.push_back(std::move(*mechanism));
    } else if (name == kGssapi) {
      // Configurations often list Kafka's default mechanism without using it.
      built.gssapi_error = std::move(mechanism.error());
    } else {
      return std::unexpected(mechanism.error());
    }
  }
  if (!built.mechanisms.empty()) return built;
  SaslSetting setting = MechanismSettings{layers, listener}.get("sasl.enabled.mechanisms");
  return std::unexpected(fmt::format("listener {}: {}{} contains GSSAPI (Kerberos), which cannot be used: {}", listener,
                                     setting.given ? "" : "the default of ", setting.name, built.gssapi_error));
}

Result<EnabledMechanism, std::string> SaslSetup::build_mechanism(MechanismSettings settings,
                                                                 const MechanismFactory& make_oauthbearer) const {
  if (auto checked = check_classes(settings); !checked) return std::unexpected(checked.error());
  if (auto loaded = load_jaas(settings); !loaded) return std::unexpected(loaded.error());
  auto max_session = settings.value("connections.max.reauth.ms");
  if (!max_session) return std::unexpected(max_session.error());
  auto make = [&]() -> MechanismFactory::result_type {
    if (auto hash = proto::sasl::scram_hash_named(settings.mechanism)) return make_scram(*hash);
    if (settings.mechanism == kPlain) return make_plain(settings.jaas);
    return settings.mechanism == kGssapi ? make_gssapi(settings) : make_oauthbearer(settings);
  };
  auto mechanism = make();
  if (!mechanism) return std::unexpected(mechanism.error());
  return EnabledMechanism{std::string(settings.mechanism), std::move(*mechanism), (*max_session)->number};
}

MechanismFactory::result_type SaslSetup::make_gssapi(const MechanismSettings& settings) const {
  if (gssapi_ == nullptr) return std::unexpected("Kerberos is not available in this program");
  if (auto failed = gssapi_errors_.find(settings.listener); failed != gssapi_errors_.end())
    return std::unexpected(failed->second);
  return gssapi_->make(settings);
}

// Errors in the settings themselves are left to build().
void SaslSetup::check_gssapi(const ConfigLayers& layers, const std::string& listener) {
  MechanismSettings settings{layers, listener, kGssapi};
  std::vector<std::string> skipped;
  auto names = enabled_mechanisms(layers, listener, skipped);
  if (gssapi_ == nullptr || !names || std::ranges::count(*names, kGssapi) == 0 || !load_jaas(settings)) return;
  if (auto checked = gssapi_->check(settings); !checked) gssapi_errors_[listener] = std::move(checked.error());
}

// Kafka prefers the mechanism's own key to the file, and ignores sasl.jaas.config without the mechanism's prefix. That
// key is therefore the last choice here.
Result<void, std::string> SaslSetup::load_jaas(MechanismSettings& settings) const {
  std::string own_key = listener_key(settings.listener, fmt::format("{}.{}", settings.mechanism, kJaasKey));
  SaslSetting setting = settings.get(kJaasKey);
  auto source = setting.name == own_key ? std::nullopt : jaas_file_.find(settings.listener);
  if (!source) return std::unexpected(source.error());
  if (!*source && setting.given) {
    if (settings.mechanism == kGssapi && !is_from_files(settings.layers, setting)) {
      return std::unexpected(
          fmt::format("{} names a keytab, so it cannot be set dynamically; set it in the file and restart the broker",
                      setting.name));
    }
    if (has_dynamic_reference(settings.layers, setting)) {
      return std::unexpected(fmt::format(
          "{}: config providers are not resolved in dynamic values; set the key in the file", setting.name));
    }
    auto entries = proto::sasl::parse_jaas_entries(setting.text);
    if (!entries) return std::unexpected(fmt::format("{} is not valid JAAS: {}", setting.name, entries.error()));
    *source = JaasSource{setting.name, std::move(*entries)};
  }
  if (!*source) {
    if (settings.mechanism != kPlain) return {};
    return std::unexpected(
        fmt::format("listener {}: PLAIN has no users; set {}, or name a JAAS file with a "
                    "KafkaServer section in KAFKA_OPTS",
                    settings.listener, own_key));
  }
  for (proto::sasl::JaasEntry& entry : (*source)->entries) {
    auto has_module = [&](const BuiltInMechanism& each) {
      if (each.name == kGssapi) return proto::kerberos::is_login_module(entry);
      return is_kafka_class(entry.login_module, each.login_module);
    };
    // The name is not quoted: after a misplaced quote, it may be a part of a password.
    if (std::ranges::none_of(kBuiltInMechanisms, has_module)) {
      return std::unexpected(fmt::format(
          "{}: Pelton cannot load Java classes; the login module must be Krb5LoginModule, or Apache Kafka's "
          "PlainLoginModule, ScramLoginModule or OAuthBearerLoginModule",
          (*source)->place));
    }
    if (!has_module(*find_built_in(settings.mechanism))) continue;
    if (std::string_view property = forbidding_property(entry.login_module, settings.layers.java); !property.empty())
      return std::unexpected(fmt::format("{}: -D{} forbids {}", (*source)->place, property, entry.login_module));
    settings.jaas.push_back(std::move(entry));
  }
  return {};
}

}  // namespace pelton::broker::sasl
