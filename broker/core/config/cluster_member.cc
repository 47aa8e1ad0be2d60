#include "broker/core/config/cluster_member.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "broker/core/common/ascii.h"
#include "broker/core/config/config_value.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/listeners.h"
#include "reactor/base/java_values.h"

namespace pelton::broker {
namespace {

class ClusterMember {
 public:
  ClusterMember(const Settings& settings, BrokerConfig& config, ConfigFindings& findings)
      : settings_(settings), config_(config), findings_(findings) {}

  void configure() {
    if (!settings_.contains("node.id") && !config_.layers.from_files.contains("node.id")) {
      reject(kRolesKey, "set node.id to a number that no other broker or controller of the cluster has");
    }
    read_controllers();
    read_controller_listener();
    check_listeners();
    check_values();
  }

 private:
  static constexpr std::string_view kVoters = "controller.quorum.voters";
  static constexpr std::string_view kBootstrap = "controller.quorum.bootstrap.servers";
  static constexpr std::string_view kNames = "controller.listener.names";

  // Returns an empty text for a key that is not set or has an invalid value.
  [[nodiscard]] std::string_view valid_text(std::string_view key) const {
    const std::string* text = text_of(config_.layers, key);
    return text != nullptr ? std::string_view(*text) : std::string_view();
  }
  [[nodiscard]] bool is_set(std::string_view key) const {
    const Setting* setting = find_setting(settings_, key);
    return setting != nullptr && !setting->value.empty();
  }
  // A problem with a key that is not set is reported at process.roles.
  void reject(std::string_view key, std::string_view why) {
    const Setting* setting = find_setting(settings_, settings_.contains(key) ? key : kRolesKey);
    findings_.errors.push_back(fmt::format("{}: {}={}: {}", setting->place, setting->key, setting->value, why));
  }

  std::vector<ControllerAddress> addresses_of(std::string_view key) {
    std::vector<ControllerAddress> addresses;
    for (const std::string& entry : split_list(valid_text(key))) {
      const std::string address = entry.substr(entry.find('@') + 1);
      auto parsed = parse_endpoints(address.contains("://") ? address : "CONTROLLER://" + address);
      if (!parsed || parsed->front().host.empty() || parsed->front().port == 0) {
        reject(key, fmt::format("{} needs a host and a nonzero port; an IPv6 address must be in brackets", entry));
        continue;
      }
      addresses.push_back({.host = parsed->front().host, .port = parsed->front().port});
      if (key == kVoters)
        addresses.back().id = static_cast<int32_t>(*parse_java_long(entry.substr(0, entry.find('@'))));
    }
    return addresses;
  }

  void read_controllers() {
    if (!is_set(kVoters) && !is_set(kBootstrap)) {
      return reject(kRolesKey,
                    "set controller.quorum.bootstrap.servers to the cluster's controllers; to run a single node, set "
                    "process.roles=broker,controller");
    }
    std::vector<ControllerAddress> voters = addresses_of(kVoters);
    if (std::ranges::count(voters, config_.node_id, &ControllerAddress::id) > 0) {
      reject(kVoters, fmt::format("node.id={} is the id of a controller; give the broker its own", config_.node_id));
    }
    config_.cluster.controllers = is_set(kBootstrap) ? addresses_of(kBootstrap) : voters;
  }

  void read_controller_listener() {
    if (!settings_.contains(kNames)) {
      return reject(kRolesKey, "set controller.listener.names to the controllers' listener, such as CONTROLLER");
    }
    std::vector<std::string> names = split_list(valid_text(kNames));
    bool has_map = settings_.contains(kProtocolMapKey);
    auto protocols = parse_protocol_map(has_map ? valid_text(kProtocolMapKey)
                                                : find_broker_key(kProtocolMapKey)->default_value.value_or(""));
    if (names.empty() || !protocols) return;
    const std::string& name = config_.cluster.controller_listener = ascii_uppercase(names.front());
    // As in Apache Kafka, a broker with a secured listener never falls back to plaintext towards its controllers.
    bool secured = std::ranges::any_of(config_.listeners, [](const auto& each) { return each.tls || each.sasl; });
    if (!has_map && !secured) protocols->try_emplace(name, "PLAINTEXT");
    auto protocol = protocols->find(name);
    if (protocol == protocols->end())
      return reject(kNames, fmt::format("{} has no entry in {}", name, kProtocolMapKey));
    config_.cluster.controller_tls = protocol->second.ends_with("SSL");
    config_.cluster.controller_sasl = protocol->second.starts_with("SASL_");
  }

  void check_listeners() {
    if (config_.listeners.empty()) return;
    for (const ListenerConfig& listener : config_.controller_listeners) {
      reject(kListenersKey,
             fmt::format("{} is in {}, and only controllers serve that listener; remove it from listeners",
                         listener.name, kNames));
    }
    for (const ListenerConfig& listener : config_.listeners) {
      if (listener.bind.port != 0) continue;
      reject(kListenersKey,
             fmt::format(
                 "{} needs a nonzero port, because a broker in a cluster registers its addresses before it binds them",
                 listener.name));
    }
    if (std::ranges::count(config_.listeners, config_.inter_broker_listener, &ListenerConfig::name) == 0) {
      reject(is_set("inter.broker.listener.name") ? "inter.broker.listener.name" : kListenersKey,
             fmt::format("the inter-broker listener {} is not among the broker's listeners; set "
                         "inter.broker.listener.name to the listener on which the brokers reach each other",
                         config_.inter_broker_listener));
    }
    if (!config_.direct_listeners.empty()) {
      reject("pelton.direct.listeners",
             "direct listeners cannot be used in a cluster, because other brokers do not know the shards' ids; remove "
             "this key");
    }
  }

  void check_values() {
    for (std::string_view key :
         {"broker.heartbeat.interval.ms", "broker.session.timeout.ms", "controller.quorum.request.timeout.ms",
          "controller.socket.timeout.ms", "default.replication.factor", "initial.broker.registration.timeout.ms",
          "replica.lag.time.max.ms", "replica.socket.timeout.ms"}) {
      auto value = parse_value(find_broker_key(key)->rule, valid_text(key));
      if (value && value->number < 1) reject(key, "must be at least 1");
    }
    if (is_set("replica.selector.class") && !config_.cluster.rack_aware_reads) {
      reject("replica.selector.class",
             fmt::format("Pelton cannot load Java classes; the only selector is {}", kRackAwareSelector));
    }
    for (std::string_view key : {"pelton.format.features", "pelton.scram.initial.users"}) {
      if (!is_set(key)) continue;
      findings_.notices.push_back(
          fmt::format("{}: {} is ignored in a cluster; use kafka-storage.sh format on the controllers instead",
                      find_setting(settings_, key)->place, key));
    }
  }

  const Settings& settings_;
  BrokerConfig& config_;
  ConfigFindings& findings_;
};

}  // namespace

bool is_broker_only(std::string_view roles) {
  std::vector<std::string> list = split_list(roles);
  return list.size() == 1 && list.front() == "broker";
}

void configure_cluster_member(const Settings& settings, BrokerConfig& config, ConfigFindings& findings) {
  ClusterMember(settings, config, findings).configure();
}

}  // namespace pelton::broker
