#include "broker/server/service/check_config.h"

#include <fmt/format.h>

#include <ctime>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/config/anonymous_super_user.h"
#include "broker/core/config/derived_listeners.h"
#include "broker/core/config/direct_listeners.h"
#include "broker/core/config/effective_settings.h"
#include "broker/core/config/listeners.h"
#include "broker/core/config/resources.h"
#include "broker/network/listener/tls_watch.h"
#include "broker/network/peer/peer_settings.h"
#include "broker/security/kerberos/provider.h"
#include "broker/security/oauth/settings.h"
#include "broker/security/sasl/sasl_setup.h"
#include "broker/server/service/check_machine.h"
#include "broker/server/service/check_report.h"
#include "broker/server/service/check_store.h"
#include "broker/server/service/command_line.h"
#include "broker/server/service/host_advice.h"
#include "broker/server/service/program_output.h"
#include "broker/server/startup/backup_warning.h"
#include "broker/server/startup/lockout_warnings.h"
#include "reactor/base/printable.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton::broker {
namespace {

void print_setting(const EffectiveSetting& setting) {
  std::string assignment =
      setting.value ? fmt::format("{}={}", setting.key, *setting.value) : setting.key + " is unset";
  print_to_stdout(fmt::format("  {:<64} # {}{}\n", printable(assignment), printable(setting.origin),
                              setting.is_ignored ? "; ignored" : ""));
}

// The long list comes first, so that the end of the output shows what the operator chose.
void print_settings(const BrokerConfig& config) {
  std::vector<EffectiveSetting> settings = effective_settings(config, ProviderValues::kShow);
  print_to_stdout("Defaults:\n");
  for (const EffectiveSetting& setting : settings)
    if (setting.is_default && !setting.is_ignored) print_setting(setting);
  print_to_stdout("\nSettings (dynamic values in the metadata log override them and are not shown):\n");
  for (const EffectiveSetting& setting : settings)
    if (!setting.is_default) print_setting(setting);
  print_to_stdout("\n");
}

bool addresses_collide(const SocketAddress& a, const SocketAddress& b) {
  bool other_family = !a.host.empty() && !b.host.empty() && a.host.contains(':') != b.host.contains(':');
  return a.port != 0 && a.port == b.port && !other_family && may_meet(a, b);
}

void check_listener_addresses(const BrokerConfig& config, CheckReport& report) {
  std::vector<std::pair<std::string, SocketAddress>> taken;
  // The broker starts without an address that is not required.
  auto check = [&](const std::string& subject, SocketAddress address, bool required) {
    auto host = posix::look_up(address.host);
    if (!host)
      return report.error(kExitStart, subject, fmt::format("cannot resolve {}: {}", address.host, host.error()));
    address.host = *host;
    for (const auto& [owner, other] : taken) {
      if (!addresses_collide(address, other)) continue;
      std::string why = fmt::format("port {} is also used by {}; choose another port", address.port, owner);
      return required ? report.error(kExitStart, subject, why) : report.warn(subject, why);
    }
    taken.emplace_back(subject, address);
    if (host->empty() || *host == "0.0.0.0" || is_own_address(*host)) return report.ok(subject, address.to_string());
    // This is no error, because ip_nonlocal_bind and AnyIP routes allow such an address.
    report.warn(subject, fmt::format("no network interface has the address {}, so startup will probably fail", *host));
  };
  for (const auto* group : {&config.listeners, &config.controller_listeners}) {
    for (const ListenerConfig& listener : *group) {
      check("listener " + listener.name, listener.bind, true);
      if (auto warning = anonymous_super_user_warning(config, listener))
        report.warn("listener " + listener.name, *warning);
    }
  }
  if (config.metrics_listener) check("metrics listener", *config.metrics_listener, config.metrics_listener_given);
  if (config.advertised_bind) check("advertised port", *config.advertised_bind, false);
  for (const auto& [host, limit] : config.connection_limits.of_addresses) {
    if (auto address = posix::look_up(host); !address) {
      report.error(kExitStart, "max.connections.per.ip.overrides",
                   fmt::format("cannot resolve {}: {}", host, address.error()));
    }
  }
  if (auto valid = check_direct_listeners(config); !valid) report.error(kExitConfig, "direct listeners", valid.error());
}

void check_tls_settings(const BrokerConfig& config, CheckReport& report) {
  auto loaded = load_tls_at_start(config);
  if (!loaded) return report.error(kExitConfig, "TLS", loaded.error());
  for (const ListenerTlsAtStart& each : *loaded) {
    std::string subject = "TLS of listener " + each.listener;
    if (auto problem = validity_warning(each.tls, each.listener, std::time(nullptr)))
      report.warn(subject, *problem);
    else
      report.ok(subject, description_of(each.tls));
    for (const std::string& warning : each.tls.warnings) report.warn(subject, warning);
  }
}

// Startup does not wait for a key set from a server, so the check does not request one.
sasl::MechanismFactory::result_type check_oauthbearer(const sasl::MechanismSettings& settings) {
  auto read = oauth::read_settings(settings);
  if (!read) return std::unexpected(read.error());
  if (!read->keys_in_file) return nullptr;
  std::string name = read->keys.name;
  if (auto loaded = oauth::KeySource(std::move(read->keys)).load(); !loaded) {
    return std::unexpected(
        fmt::format("listener {} cannot load the key set {}: {}", settings.listener, name, loaded.error()));
  }
  return nullptr;
}

void check_sasl_settings(const BrokerConfig& config, CheckReport& report) {
  auto setup = sasl::SaslSetup::load(config, &check_oauthbearer, kerberos::make_provider(config));
  if (!setup) return report.error(kExitConfig, "SASL", setup.error());
  if (auto peers = load_peer_settings(config, **setup); !peers) report.error(kExitConfig, "cluster", peers.error());
  for (const auto* group : {&config.listeners, &config.controller_listeners}) {
    for (const ListenerConfig& listener : *group) {
      if (!listener.sasl) continue;
      const std::string subject = "SASL of listener " + listener.name;
      report.ok(subject, sasl::MechanismSettings{config.layers, listener.name}.get("sasl.enabled.mechanisms").text);
      const auto built = (*setup)->build(config.layers, listener.name).value_or(sasl::ListenerSasl());
      for (const std::string& name : built.skipped) report.warn(subject, name + " is not supported and is not offered");
      for (const std::string& warning : missing_user_warnings(built, listener.name)) report.warn(subject, warning);
      if (!built.gssapi_error.empty()) report.warn(subject, "GSSAPI is not offered: " + built.gssapi_error);
    }
  }
}

}  // namespace

int check_config(const CommandLine& command) {
  CheckReport report(command.brief);
  std::vector<std::string> notices;
  auto config = load_config(command.sources, notices);
  std::vector<std::string> resource_warnings;
  if (config) {
    kerberos::select_krb5_conf(config->layers);
    resource_warnings = fit_to_limits(*config);
    if (!command.brief) print_settings(*config);
  }
  if (!command.brief) print_to_stdout("Checks:\n");
  for (const std::string& notice : notices) report.warn("configuration", notice);
  if (!config) {
    for (const std::string& error : config.error()) report.error(kExitConfig, "configuration", error);
    return report.finish();
  }
  check_listener_addresses(*config, report);
  check_tls_settings(*config, report);
  check_sasl_settings(*config, report);
  for (const std::string& line : describe_resources(*config)) report.ok("limits", line);
  for (const std::string& warning : resource_warnings) report.warn("limits", warning);
  check_machine(*config, command.test_disk, report);
  if (const auto warning = backup_warning(*config)) report.warn("backup", *warning);
  check_store(*config, command.test_store, report);
  advise_on_host(report);
  return report.finish();
}

}  // namespace pelton::broker
