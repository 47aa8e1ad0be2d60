#include "broker/core/config/dynamic_listeners.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include <fmt/format.h>

#include "broker/core/config/config_fault.h"
#include "broker/core/config/config_value.h"
#include "broker/core/config/direct_listeners.h"

namespace pelton::broker {
namespace {

// Each takes a descriptor of every shard, and has its series among the metrics.
constexpr size_t kMostListeners = 64;
constexpr size_t kLongestName = 64;

using Outcome = Result<void, std::string>;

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
  return fail(fmt::format("listeners: {} is not an IP address; host names are resolved only at startup", host));
}

// nullptr: it may change.
const char* why_it_stays(const ListenerConfig& listener, const ListenerConfig& way_in) {
  if (&listener == &way_in) return "it is the inter-broker (or first) listener, which keeps the broker reachable";
  if (listener.direct()) return "it is a direct listener";
  return listener.advertised_port != 0 ? "it is in advertised.listeners" : nullptr;
}

Outcome check_those_that_stay(const BrokerConfig& config, const std::vector<ListenerConfig>& started,
                              const std::vector<ListenerConfig>& next) {
  auto way_in = std::ranges::find(started, config.inter_broker_listener, &ListenerConfig::name);
  if (way_in == started.end()) way_in = started.begin();
  for (const ListenerConfig& each : started) {
    const char* why = why_it_stays(each, *way_in);
    if (why == nullptr || std::ranges::count(next, each) > 0) continue;
    return fail(fmt::format("listeners: {}://{} cannot be changed or removed while the broker is running: {}",
                            each.name, each.bind.to_string(), why));
  }
  return {};
}

// Of one that the files do not have. Its name goes into metrics and lines of the log. Which addresses keep each other
// out on one port only the kernel could say.
Outcome check_new(const ListenerConfig& listener, const Listeners& all) {
  auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_' || c == '-'; };
  if (listener.name.size() > kLongestName || !std::ranges::all_of(listener.name, is_plain))
    return fail(fmt::format("listeners: a new listener name may have at most {} characters, all letters, digits, "
                            "_ or -",
                            kLongestName));
  auto shares = [&](const ListenerConfig& each) { return &each != &listener && each.bind.port == listener.bind.port; };
  if (listener.bind.port == 0 || std::ranges::any_of(all.of_clients, shares) ||
      std::ranges::any_of(all.of_controllers, shares))
    return fail(fmt::format("listeners: {} needs a nonzero port that no other listener uses", listener.name));
  return {};
}

}  // namespace

Result<std::vector<ListenerConfig>, std::string> listeners_with(const BrokerConfig& config,
                                                                const ConfigTexts& dynamic) {
  const auto& started = config.replaced_listeners.empty() ? config.listeners : config.replaced_listeners;
  if (!dynamic.contains(kListenersKey) && !dynamic.contains(kProtocolMapKey)) return started;
  // Before they are compared, each with each.
  auto list = dynamic.find(kListenersKey);
  if (list != dynamic.end() && split_list(list->second).size() > kMostListeners)
    return fail(fmt::format("listeners: at most {} listeners are allowed", kMostListeners));
  std::vector<std::string> notices;  // of advertised addresses, which were told at the start
  auto written = make_listeners(config.layers.from_files, {}, notices);
  auto wanted = make_listeners(config.layers.from_files, dynamic, notices);
  if (!written || !wanted) return fail(written ? wanted.error() : written.error());
  if (!std::ranges::is_permutation(wanted->of_controllers, written->of_controllers))
    return fail("listeners: controller listeners (controller.listener.names) cannot be changed while the broker is "
                "running");
  std::vector<ListenerConfig>& next = wanted->of_clients;
  for (ListenerConfig& listener : next) {
    if (auto known = use_address(listener, written->of_clients, started); !known) return fail(known.error());
  }
  if (auto marked = mark_direct_listeners(config.direct_listeners, config.direct_first_broker_id, next); !marked)
    return fail(marked.error());
  if (auto kept = check_those_that_stay(config, started, next); !kept) return fail(kept.error());
  for (const ListenerConfig& listener : next) {
    if (std::ranges::count(started, listener) > 0) continue;
    if (auto sound = check_new(listener, *wanted); !sound) return fail(sound.error());
  }
  return std::move(next);
}

Outcome check_protocols_stay(const std::vector<ListenerConfig>& now, const std::vector<ListenerConfig>& next) {
  for (const ListenerConfig& listener : next) {
    auto same = std::ranges::find(now, listener.name, &ListenerConfig::name);
    if (same == now.end() || (same->tls == listener.tls && same->sasl == listener.sasl)) continue;
    return fail(fmt::format("{}: the protocol of {} cannot be changed while it is in listeners; remove the listener "
                            "first",
                            kProtocolMapKey, listener.name));
  }
  return {};
}

}  // namespace pelton::broker
