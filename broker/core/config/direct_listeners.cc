#include "broker/core/config/direct_listeners.h"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "broker/core/common/ascii.h"
#include "broker/core/config/config_value.h"
#include "broker/core/config/listeners.h"

namespace pelton::broker {
namespace {

constexpr std::string_view kNames = "pelton.direct.listeners";
constexpr std::string_view kFirstId = "pelton.direct.first.broker.id";

std::string last_port_fault(const ListenerConfig& listener, uint16_t first, int shards) {
  if (first + shards - 1 <= std::numeric_limits<uint16_t>::max()) return {};
  return fmt::format("{}: {} needs {} consecutive ports (one per shard) starting at {}, which exceeds port 65535",
                     kNames, listener.name, shards, first);
}

std::string port_fault(const ListenerConfig& direct, const ListenerConfig& other, int shards) {
  int ports = other.direct() ? shards : 1;
  bool apart = direct.bind.port + shards <= other.bind.port || other.bind.port + ports <= direct.bind.port;
  if (apart || !may_meet(direct.bind, other.bind)) return {};
  return fmt::format("{}: {} uses ports {} to {} (one per shard), which conflicts with {} on port {}",
                     kNames, direct.name, direct.bind.port, direct.bind.port + shards - 1, other.name, other.bind.port);
}

std::string fault_of(const BrokerConfig& config, const ListenerConfig& listener) {
  if (listener.bind.port == 0)
    return fmt::format("{}: {} has port 0; a direct listener needs a fixed first port, as it uses one port per shard",
                       kNames, listener.name);
  for (uint16_t first : {listener.bind.port, listener.advertised_port}) {
    if (std::string fault = last_port_fault(listener, first, config.shards); !fault.empty()) return fault;
  }
  for (const auto* group : {&config.listeners, &config.controller_listeners}) {
    for (const ListenerConfig& other : *group) {
      if (&other == &listener) continue;
      if (std::string fault = port_fault(listener, other, config.shards); !fault.empty()) return fault;
    }
  }
  return {};
}

}  // namespace

Result<void, std::string> mark_direct_listeners(const std::string& names, int32_t first_broker_id,
                                                std::vector<ListenerConfig>& of_clients) {
  for (const std::string& name : split_list(names)) {
    auto found =
        std::ranges::find_if(of_clients, [&](const auto& each) { return equals_ignoring_case(each.name, name); });
    if (found == of_clients.end())
      return std::unexpected(fmt::format("{}: {} is not a client listener", kNames, name));
    found->first_broker_id = first_broker_id;
  }
  return {};
}

Result<void, std::string> check_direct_listeners(const BrokerConfig& config) {
  for (const ListenerConfig& listener : config.listeners) {
    if (!listener.direct()) continue;
    int64_t end = int64_t{listener.first_broker_id} + config.shards;
    if (end - 1 > std::numeric_limits<int32_t>::max())
      return std::unexpected(fmt::format("{}={}: too large; {} shards need consecutive 32-bit broker ids starting at "
                                         "this value",
                                         kFirstId, listener.first_broker_id, config.shards));
    if (config.node_id >= listener.first_broker_id && config.node_id < end)
      return std::unexpected(fmt::format("{}={}: the broker ids of the {} shards would include node.id={}", kFirstId,
                                         listener.first_broker_id, config.shards, config.node_id));
    if (std::string fault = fault_of(config, listener); !fault.empty()) return std::unexpected(fault);
  }
  return {};
}

}  // namespace pelton::broker
