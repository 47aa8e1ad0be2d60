#include "broker/core/config/ssl_texts.h"

#include <utility>

#include <fmt/format.h>

#include "broker/core/config/keys.h"
#include "broker/core/config/listeners.h"
#include "reactor/base/check.h"

namespace pelton::broker {
namespace {

constexpr std::string_view kOffload = "pelton.tls.kernel.offload";

bool is_sasl_ssl(const ConfigLayers& layers, std::string_view listener) {
  const std::string* text = text_of(layers, kProtocolMapKey);
  auto protocols = parse_protocol_map(text != nullptr ? *text : *find_broker_key(kProtocolMapKey)->default_value);
  return protocols && (*protocols)[std::string(listener)] == "SASL_SSL";
}

SslText text_for(const ConfigLayers& layers, std::string_view listener, const BrokerKey& key) {
  std::string own = listener_key(listener, key.name);
  if (const std::string* text = text_of(layers, own)) return {std::move(own), *text};
  // As in Kafka (KIP-684), a SASL_SSL listener requests client certificates only through its own key.
  bool inherits = key.name != "ssl.client.auth" || !is_sasl_ssl(layers, listener);
  const std::string* text = inherits ? text_of(layers, key.name) : nullptr;
  return {std::string(key.name), text != nullptr ? *text : std::string(key.default_value.value_or(""))};
}

// The readers belong to the static layer, so a dynamic value never causes a provider to read a file.
ValueReader store_reader(const ConfigLayers& layers, const std::string& name) {
  const std::string_view key = without_listener(name);
  if (!key.starts_with("ssl.keystore.") && !key.starts_with("ssl.truststore.") && key != "ssl.key.password") return {};
  if (layers.dynamic_broker.contains(name) || layers.dynamic_default.contains(name)) return {};
  const auto found = layers.readers.find(name);
  return found != layers.readers.end() ? found->second : ValueReader();
}

}  // namespace

bool is_listener_ssl_key(std::string_view key) {
  const BrokerKey* known = find_broker_key(key);
  return known != nullptr && known->acts() && (key.starts_with("ssl.") || key == kOffload);
}

SslTexts::SslTexts(const ConfigLayers& layers, std::string_view listener)
    : revocation_(RevocationSettings::of(layers)) {
  for (const BrokerKey* key : broker_keys()) {
    if (is_listener_ssl_key(key->name)) texts_[key->name] = text_for(layers, listener, *key);
  }
  for (auto& [key, text] : texts_) text.reader = store_reader(layers, text.name);
  if (given("ssl.truststore.location") || given("ssl.truststore.certificates")) return;
  if (!layers.java.contains(java::kTrustStore)) return;
  auto of_jvm = [&](std::string_view name) { return SslText{std::string(name), java::property(layers.java, name)}; };
  set("ssl.truststore.location", of_jvm(java::kTrustStore));
  set("ssl.truststore.password", of_jvm(java::kTrustStorePassword));
}

void SslTexts::reread_provided() {
  for (auto& [key, text] : texts_) {
    if (text.reader) text.value = text.reader();
  }
}

const SslText& SslTexts::at(std::string_view key) const {
  auto found = texts_.find(key);
  CHECK(found != texts_.end(), "no key of TLS");
  return found->second;
}

bool SslTexts::flag(std::string_view key) const {
  auto parsed = parse_value(find_broker_key(key)->rule, value(key));
  return parsed && parsed->flag;
}

std::string SslTexts::complaint(std::string_view key, std::string_view why) const {
  const SslText& text = at(key);
  std::string_view shown = find_broker_key(key)->sensitive() && !text.value.empty() ? kHidden : text.value;
  return fmt::format("{}={}: {}", text.name, shown, why);
}

}  // namespace pelton::broker
