#include "broker/security/sasl/sasl_shard.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "broker/core/config/keys.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"

namespace pelton::broker::sasl {

void SaslShard::use(std::shared_ptr<const SaslSetup> setup) {
  setup_ = std::move(setup);
  listeners_.clear();
}

void SaslShard::start() {
  started_ = true;
  build_missing();
}

void SaslShard::on_config_changed() {
  std::erase_if(listeners_, [&](const auto& each) { return !keeps_settings(each.first); });
  if (!started_) return;
  build_missing();
  if (here_.shard.id() != kCatalogShard) return;
  for (auto& [listener, opened] : listeners_) {
    ConfigTexts values = dynamic_values(listener);
    if (std::exchange(opened.dynamic_values, values) == values) continue;
    log_warn(
        "The dynamic SASL settings of listener {} have changed. Its logins use the previous settings until the broker "
        "restarts",
        listener);
  }
}

SslTexts SaslShard::tls_settings(std::string_view listener) const {
  SslTexts texts(here_.config.layers, listener);
  if (keeps_settings(listener)) texts.set("ssl.client.auth", listeners_.find(listener)->second.client_auth);
  return texts;
}

std::shared_ptr<const BrokerConfig> SaslShard::opened_with(std::string_view listener) const {
  return keeps_settings(listener) ? listeners_.find(listener)->second.config : nullptr;
}

bool SaslShard::keeps_settings(std::string_view listener) const {
  auto found = listeners_.find(listener);
  return started_ && found != listeners_.end() && !found->second.settings->mechanisms.empty() &&
         is_sasl_listener(listener);
}

bool SaslShard::is_sasl_listener(std::string_view listener) const {
  auto matches = [&](const ListenerConfig& each) { return each.sasl && each.name == listener; };
  return std::ranges::any_of(here_.config.listeners, matches) ||
         std::ranges::any_of(here_.config.controller_listeners, matches);
}

ConfigTexts SaslShard::dynamic_values(std::string_view listener) const {
  const std::string prefix = listener_key(listener, "");
  ConfigTexts values;
  for (const auto& [name, text] : here_.config.layers.dynamic_broker) {
    std::string_view key = without_listener(name);
    bool is_own = name.starts_with(prefix);
    bool decides_logins = key == "sasl.jaas.config" || key == "sasl.enabled.mechanisms" ||
                          key == "sasl.kerberos.principal.to.local.rules";
    if ((decides_logins && key == name) || (is_own && (decides_logins || key == "ssl.client.auth")))
      values.emplace(name, text);
  }
  return values;
}

// Building at the first login instead would let a change that precedes it take effect.
void SaslShard::build_missing() {
  for (const auto* group : {&here_.config.listeners, &here_.config.controller_listeners}) {
    for (const ListenerConfig& listener : *group) find(listener.name);
  }
}

std::shared_ptr<const ListenerSasl> SaslShard::find(std::string_view listener) {
  if (auto found = listeners_.find(listener); found != listeners_.end()) return found->second.settings;
  if (!is_sasl_listener(listener)) return nullptr;
  auto built = setup_->build(here_.config.layers, listener);
  if (here_.shard.id() == kCatalogShard && !built) {
    log_error("No client can log in on listener {} until its dynamic configuration is corrected: {}", listener,
              printable(built.error()));
  }
  auto kept = std::make_shared<const ListenerSasl>(std::move(built).value_or(ListenerSasl()));
  if (here_.shard.id() == kCatalogShard && !kept->skipped.empty()) {
    log_warn("Listener {} does not offer these mechanisms of sasl.enabled.mechanisms, which are not supported: {}",
             listener, printable(fmt::format("{}", fmt::join(kept->skipped, ", "))));
  }
  if (here_.shard.id() == kCatalogShard && !kept->gssapi_error.empty())
    log_warn("Listener {} does not offer GSSAPI: {}", listener, printable(kept->gssapi_error));
  listeners_.emplace(listener, Opened{kept, tls_settings(listener).at("ssl.client.auth"), dynamic_values(listener),
                                      here_.catalog ? here_.catalog->broker_config() : nullptr});
  return kept;
}

}  // namespace pelton::broker::sasl
