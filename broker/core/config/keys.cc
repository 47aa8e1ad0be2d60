#include "broker/core/config/keys.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "broker/core/common/ascii.h"
#include "broker/core/config/key_tables.h"
#include "reactor/base/nearest_name.h"

namespace pelton::broker {
namespace {

std::vector<const BrokerKey*> gather() {
  std::vector<const BrokerKey*> all;
  for (auto table : {consumer_group_key_table(), group_key_table(), log_key_table(), network_key_table(),
                     oauth_key_table(), pelton_key_table(), quorum_key_table(), remote_key_table(),
                     replication_key_table(), sasl_key_table(), security_key_table(), server_key_table(),
                     share_group_key_table(), streams_group_key_table(), transaction_key_table()}) {
    for (const BrokerKey& key : table) all.push_back(&key);
  }
  std::ranges::sort(all, {}, [](const BrokerKey* key) { return key->name; });
  return all;
}

}  // namespace

std::span<const BrokerKey* const> broker_keys() {
  static const std::vector<const BrokerKey*> all = gather();
  return all;
}

const BrokerKey* find_broker_key(std::string_view name) {
  auto keys = broker_keys();
  auto found = std::ranges::lower_bound(keys, name, {}, [](const BrokerKey* key) { return key->name; });
  return found != keys.end() && (*found)->name == name ? *found : nullptr;
}

std::string_view without_listener(std::string_view name) {
  constexpr std::string_view kPrefix = "listener.name.";
  if (!name.starts_with(kPrefix)) return name;
  size_t dot = name.find('.', kPrefix.size());
  if (dot == std::string_view::npos || dot == kPrefix.size()) return name;
  std::string_view key = name.substr(dot + 1);
  std::string_view without_mechanism = key.substr(key.find('.') + 1);
  return is_mechanism_key(without_mechanism) ? without_mechanism : key;
}

bool is_mechanism_key(std::string_view key) {
  if (key == "connections.max.reauth.ms") return true;
  return key.starts_with("sasl.") && key != "sasl.server.max.receive.size" && find_broker_key(key) != nullptr;
}

std::string listener_key(std::string_view listener, std::string_view key) {
  return ascii_lowercase(fmt::format("listener.name.{}.{}", listener, key));
}

bool is_listener_security_key(std::string_view name) {
  constexpr std::string_view kTls[] = {
      "ssl.key.password",   "ssl.keystore.certificate.chain", "ssl.keystore.key",
      "ssl.keystore.location", "ssl.keystore.password",      "ssl.keystore.type",
      "ssl.truststore.certificates", "ssl.truststore.location", "ssl.truststore.password",
      "ssl.truststore.type"};
  return std::ranges::count(kTls, name) > 0;
}

std::string_view suggest_key(std::string_view name) {
  NearestName nearest(name);
  for (const BrokerKey* key : broker_keys()) nearest.consider(key->name);
  return nearest.found();
}

std::string_view suggest_key(std::string_view name, std::span<const std::string_view> known) {
  NearestName nearest(name);
  for (std::string_view one : known) nearest.consider(one);
  return nearest.found();
}

}  // namespace pelton::broker
