// BrokerMonitor: counts the traffic of each address, and decides whether the cluster is unreachable.
//
// Any thread may call read(), which never waits for the loop. The other methods are for the loop thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "client/config/client_config.h"
#include "pelton/statistics.h"

namespace pelton::client::detail {

class BrokerMonitor {
 public:
  // The monitor's state for one connection.
  struct Probe {
    std::shared_ptr<BrokerStatistics> totals;
    bool established = false;
  };

  // `config` must outlive the monitor.
  explicit BrokerMonitor(const ClientConfig& config);

  [[nodiscard]] Statistics read() const;

  // A broker without an endpoint is forgotten.
  void set_broker(int32_t id, const std::optional<Endpoint>& endpoint);
  void on_attempt(Probe& probe, const Endpoint& endpoint);
  void on_established(Probe& probe, uint64_t now_ns);
  void on_request(const Probe& probe, size_t bytes);
  void on_request_end(const Probe& probe, size_t response_bytes, uint64_t latency_ns, uint64_t now_ns);
  void on_disconnected(Probe& probe, const Error& error);
  // Reports that an attempt at every address has failed, the last one with `error`.
  void on_failed_round(const Error& error, uint64_t now_ns);

 private:
  std::shared_ptr<BrokerStatistics> totals_of(const Endpoint& endpoint);
  void on_contact(uint64_t now_ns);

  const ClientConfig& config_;
  std::map<std::string, std::shared_ptr<BrokerStatistics>> by_address_;
  int64_t connections_ = 0;
  uint64_t last_contact_ns_ = 0;

  mutable std::mutex mutex_;  // The loop thread holds it to change the members below, or any totals.
  std::vector<std::shared_ptr<BrokerStatistics>> bootstrap_;
  std::map<int32_t, std::shared_ptr<BrokerStatistics>> brokers_;
  Error unreachable_;
};

}  // namespace pelton::client::detail
