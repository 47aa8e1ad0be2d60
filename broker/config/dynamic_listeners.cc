#include "broker/config/dynamic_listeners.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/config/direct_listeners.h"
#include "broker/config/keys.h"
#include "broker/config/listeners.h"

namespace pelton::broker {
namespace {

// Each takes a descriptor of every shard, and has its series among the metrics.
constexpr size_t kMostListeners = 64;

using Outcome = Result<void, std::string>;

std::unexpected<std::string> fail(std::string why) { return std::unexpected(std::move(why)); }

Result<Listeners, std::string> listeners_of(const ConfigTexts& files, const ConfigTexts& dynamic) {
  auto text = [&](std::string_view key) {
    for (const ConfigTexts* layer : {&dynamic, &files})
      if (auto found = layer->find(key); found != layer->end()) return found->second;
    return std::string(find_broker_key(key)->default_value.value_or(""));
  };
  std::vector<std::string> notices;  // of advertised addresses, which were told at the start
  return make_listeners({.listeners = text(kListenersKey),
                         .advertised = text("advertised.listeners"),
                         .protocol_map = text(kProtocolMapKey),
                         .protocol_map_given = dynamic.contains(kProtocolMapKey) || files.contains(kProtocolMapKey),
                         .controller_names = text("controller.listener.names")},
                        notices);
}

// written: the files' listeners with their hosts as they stand there. started: the same, looked up.
Outcome use_address(ListenerConfig& listener, const std::vector<ListenerConfig>& written,
                    const std::vector<ListenerConfig>& started) {
  std::string& host = listener.bind.host;
  if (host.empty() || is_numeric_address(host)) return {};
  for (size_t i = 0; i < std::min(written.size(), started.size()); ++i) {
    if (written[i].bind.host != host) continue;
    host = started[i].bind.host;
    return {};
  }
  return fail(fmt::format("listeners: {} is no address, and names are looked up only when the broker starts", host));
}

Outcome check_those_that_stay(const BrokerConfig& config, const std::vector<ListenerConfig>& started,
                              const std::vector<ListenerConfig>& next) {
  auto way_in = std::ranges::find(started, config.inter_broker_listener, &ListenerConfig::name);
  if (way_in == started.end()) way_in = started.begin();
  for (const ListenerConfig& each : started) {
    if ((&each != &*way_in && !each.direct()) || std::ranges::count(next, each) > 0) continue;
    return fail(fmt::format("listeners: {}://{} cannot be changed while the broker runs: {}", each.name,
                            each.bind.to_string(),
                            each.direct() ? "it is a direct listener" : "it is the way in that always stays"));
  }
  return {};
}

}  // namespace

Result<std::vector<ListenerConfig>, std::string> listeners_with(const BrokerConfig& config,
                                                                const ConfigTexts& dynamic) {
  const auto& started = config.replaced_listeners.empty() ? config.listeners : config.replaced_listeners;
  if (!dynamic.contains(kListenersKey) && !dynamic.contains(kProtocolMapKey)) return started;
  auto written = listeners_of(config.layers.from_files, {});
  auto wanted = listeners_of(config.layers.from_files, dynamic);
  if (!written || !wanted) return fail(written ? wanted.error() : written.error());
  if (!std::ranges::is_permutation(wanted->of_controllers, written->of_controllers))
    return fail("listeners: those of controller.listener.names cannot be changed while the broker runs");
  std::vector<ListenerConfig>& next = wanted->of_clients;
  if (next.size() > std::max(kMostListeners, started.size()))
    return fail(fmt::format("listeners: there may be {} at most", kMostListeners));
  for (ListenerConfig& listener : next) {
    if (auto known = use_address(listener, written->of_clients, started); !known) return fail(known.error());
  }
  if (auto marked = mark_direct_listeners(config.direct_listeners, config.direct_first_broker_id, next); !marked)
    return fail(marked.error());
  if (auto kept = check_those_that_stay(config, started, next); !kept) return fail(kept.error());
  return std::move(next);
}

Outcome check_protocols_stay(const std::vector<ListenerConfig>& now, const std::vector<ListenerConfig>& next) {
  for (const ListenerConfig& listener : next) {
    auto same = std::ranges::find(now, listener.name, &ListenerConfig::name);
    if (same == now.end() || same->tls == listener.tls) continue;
    return fail(fmt::format("{}: {} keeps its protocol while it is among the listeners", kProtocolMapKey,
                            listener.name));
  }
  return {};
}

}  // namespace pelton::broker
