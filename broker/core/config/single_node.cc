#include "broker/core/config/single_node.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/config_value.h"
#include "broker/core/config/connection_limits_config.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/listeners.h"

namespace pelton::broker {
namespace {

bool is_local_host(std::string_view host) {
  return host.empty() || host == "localhost" || host == "::1" || host == "::" || host == "0.0.0.0" ||
         host.starts_with("127.");
}

// One machine has many names: kafka, kafka.example.com, and kafka-0.kafka behind a Kubernetes service. An address and
// a name cannot be compared at all.
bool may_be_same_host(const std::string& own, const std::string& other) {
  if (is_numeric_address(own) != is_numeric_address(other)) return true;
  if (is_numeric_address(own)) return own == other;
  std::string first_label = other.substr(0, other.find('.'));
  return ("." + own + ".").contains("." + first_label + ".") || own.starts_with(first_label + "-");
}

class SingleNodeCheck {
 public:
  SingleNodeCheck(const Settings& settings, const BrokerConfig& config, ConfigFindings& findings)
      : settings_(settings), config_(config), findings_(findings) {}

  void run() {
    check_roles();
    check_voters();
    check_bootstrap_servers();
    check_zookeeper();
  }

 private:
  static constexpr std::string_view kRoles = "process.roles";
  static constexpr std::string_view kVoters = "controller.quorum.voters";
  static constexpr std::string_view kBootstrap = "controller.quorum.bootstrap.servers";

  ConfigValue value_of(std::string_view key) const {
    const Setting* setting = find_setting(settings_, key);
    if (setting == nullptr) return {};
    return parse_value(find_broker_key(key)->rule, setting->value).value_or(ConfigValue{});
  }

  std::string message(std::string_view key, std::string_view why) const {
    const Setting* setting = find_setting(settings_, key);
    return fmt::format("{}: {}={}: {}", setting->place, key, setting->value, why);
  }
  void reject(std::string_view key, std::string_view why) { findings_.errors.push_back(message(key, why)); }

  void check_roles() {
    if (value_of(kRoles).list.size() != 1) return;
    reject(kRoles,
           "Pelton cannot be the controller of other brokers; use Apache Kafka for this node, or set "
           "process.roles=broker,controller to run a single node");
  }

  void check_voters() {
    std::vector<std::string> voters = value_of(kVoters).list;
    if (voters.empty()) return;
    if (std::set(voters.begin(), voters.end()).size() > 1) {
      reject(kVoters,
             "Pelton cannot be one of several voters; to join Apache Kafka controllers, set process.roles=broker");
      return;
    }
    auto id = parse_value(find_broker_key("node.id")->rule, voters.front().substr(0, voters.front().find('@')));
    if (!id || id->number == config_.node_id) return;
    reject(kVoters, fmt::format("the voter is not this node (node.id={}); to join its cluster, set "
                                "process.roles=broker, and to run a single node, remove this key",
                                config_.node_id));
  }

  // Returns true only if the configuration proves it. Bootstrap servers carry no node id.
  bool is_other_machine(const std::string& host) const {
    if (is_local_host(host)) return false;
    std::vector<std::string> own;
    bool controller_host_unknown = false;
    for (const ListenerConfig& listener : config_.controller_listeners) {
      controller_host_unknown |= is_local_host(listener.advertised_host) && is_local_host(listener.bind.host);
    }
    if (controller_host_unknown) return false;
    for (const auto* group : {&config_.controller_listeners, &config_.listeners}) {
      for (const ListenerConfig& listener : *group) {
        own.insert(own.end(), {listener.advertised_host, listener.bind.host});
      }
    }
    std::erase_if(own, is_local_host);
    return std::ranges::none_of(own, [&](const std::string& name) { return may_be_same_host(name, host); });
  }

  bool is_controller_port(const Endpoint& server) const {
    return std::ranges::any_of(config_.controller_listeners, [&](const ListenerConfig& listener) {
      return listener.bind.port == server.port || listener.advertised_port == server.port;
    });
  }

  void check_bootstrap_servers() {
    std::set<std::string> nodes;
    std::optional<Endpoint> last;
    for (const std::string& server : value_of(kBootstrap).list) {
      auto parsed = parse_endpoints(server.contains("://") ? server : "CONTROLLER://" + server);
      if (!parsed) continue;
      last = parsed->front();
      nodes.insert(is_local_host(last->host) ? fmt::format(":{}", last->port) : server);
    }
    if (!last || config_.listeners.empty()) return;
    if (nodes.size() > 1 || is_other_machine(last->host)) {
      reject(kBootstrap,
             "this names a controller on another node; to join its cluster, set process.roles=broker, and to run a "
             "single node, remove this key");
    } else if (!is_controller_port(*last)) {
      // Apache Kafka starts a standalone controller with a stale address too.
      findings_.notices.push_back(fmt::format(
          "{}: the bootstrap server {} is not a controller listener of this node; Pelton does not join it, and runs as "
          "a cluster of its own; to join, set process.roles=broker and use empty log directories",
          find_setting(settings_, kBootstrap)->place, value_of(kBootstrap).text));
    }
  }

  // Apache Kafka 4 ignores a leftover zookeeper.connect, but it requires process.roles.
  void check_zookeeper() {
    constexpr std::string_view kConnect = "zookeeper.connect";
    const Setting* connect = find_setting(settings_, kConnect);
    if (connect == nullptr || connect->value.empty() || settings_.contains(kRoles)) return;
    // The server.properties of Apache Kafka 3 names one host. A production cluster has several.
    if (!connect->value.contains(',')) {
      findings_.notices.push_back(
          fmt::format("{}: {}={}: Pelton does not use ZooKeeper and runs as a cluster of its own; remove this key",
                      connect->place, kConnect, connect->value));
      return;
    }
    reject(kConnect,
           "this broker belongs to a cluster in ZooKeeper, which Pelton cannot join; to run a cluster of one node, "
           "remove this key");
  }

  const Settings& settings_;
  const BrokerConfig& config_;
  ConfigFindings& findings_;
};

}  // namespace

void check_single_node(const Settings& settings, const BrokerConfig& config, ConfigFindings& findings) {
  SingleNodeCheck(settings, config, findings).run();
}

}  // namespace pelton::broker
