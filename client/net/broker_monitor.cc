#include "client/net/broker_monitor.h"

#include <algorithm>
#include <utility>

#include "reactor/base/duration.h"

namespace pelton::client::detail {

BrokerMonitor::BrokerMonitor(const ClientConfig& config) : config_(config) {
  for (const Endpoint& server : config.bootstrap_servers) {
    if (!by_address_.contains(server.to_string())) bootstrap_.push_back(totals_of(server));
  }
}

Statistics BrokerMonitor::read() const {
  std::lock_guard lock(mutex_);
  Statistics statistics;
  statistics.unreachable = unreachable_;
  for (const auto& totals : bootstrap_) {
    auto advertises = [&](const auto& broker) { return broker.second == totals; };
    if (std::ranges::none_of(brokers_, advertises)) statistics.brokers.push_back(*totals);
  }
  for (const auto& [id, totals] : brokers_) statistics.brokers.emplace_back(*totals).id = id;
  return statistics;
}

void BrokerMonitor::set_broker(int32_t id, const std::optional<Endpoint>& endpoint) {
  std::lock_guard lock(mutex_);
  brokers_.erase(id);
  if (endpoint) brokers_[id] = totals_of(*endpoint);
  // The slack keeps the cost per change constant.
  if (by_address_.size() <= 2 * (brokers_.size() + bootstrap_.size())) return;
  std::erase_if(by_address_, [](const auto& entry) { return entry.second.use_count() == 1; });
}

std::shared_ptr<BrokerStatistics> BrokerMonitor::totals_of(const Endpoint& endpoint) {
  auto [entry, is_new] = by_address_.try_emplace(endpoint.to_string());
  if (is_new) {
    entry->second = std::make_shared<BrokerStatistics>();
    entry->second->address = entry->first;
  }
  return entry->second;
}

void BrokerMonitor::on_attempt(Probe& probe, const Endpoint& endpoint) { probe.totals = totals_of(endpoint); }

void BrokerMonitor::on_established(Probe& probe, uint64_t now_ns) {
  if (std::exchange(probe.established, true)) return;
  ++connections_;
  {
    std::lock_guard lock(mutex_);
    ++probe.totals->connections;
    probe.totals->last_error = {};
  }
  on_contact(now_ns);
}

void BrokerMonitor::on_request(const Probe& probe, size_t bytes) {
  std::lock_guard lock(mutex_);
  ++probe.totals->requests;
  ++probe.totals->requests_in_flight;
  probe.totals->outgoing_bytes += bytes;
}

void BrokerMonitor::on_request_end(const Probe& probe, size_t response_bytes, uint64_t latency_ns, uint64_t now_ns) {
  {
    std::lock_guard lock(mutex_);
    --probe.totals->requests_in_flight;
    if (response_bytes == 0) return;
    ++probe.totals->responses;
    probe.totals->incoming_bytes += response_bytes;
    probe.totals->total_latency += std::chrono::nanoseconds(latency_ns);
  }
  if (probe.established) on_contact(now_ns);
}

void BrokerMonitor::on_disconnected(Probe& probe, const Error& error) {
  std::lock_guard lock(mutex_);
  if (std::exchange(probe.established, false)) {
    --connections_;
    --probe.totals->connections;
  }
  if (!error) return;
  ++probe.totals->connection_failures;
  probe.totals->last_error = error;
}

void BrokerMonitor::on_failed_round(const Error& error, uint64_t now_ns) {
  // A broker at its connection limit still serves the open connections. An idle one proves nothing, however, because it
  // stays open when the network drops all packets.
  if (connections_ > 0 && now_ns < last_contact_ns_ + ns_of_ms(config_.request_timeout_ms)) return;
  const bool is_new = !unreachable_;
  {
    std::lock_guard lock(mutex_);
    unreachable_ = {error.code() == ErrorCode::kAuthentication ? error.code() : ErrorCode::kNetwork,
                    "No broker is reachable: " + error.message()};
  }
  if (is_new) config_.log(LogLevel::kError, unreachable_.message());
}

void BrokerMonitor::on_contact(uint64_t now_ns) {
  last_contact_ns_ = now_ns;
  if (!unreachable_) return;
  {
    std::lock_guard lock(mutex_);
    unreachable_ = {};
  }
  config_.log(LogLevel::kInfo, "A broker is reachable again");
}

}  // namespace pelton::client::detail
