// Single requests to a chosen broker. No request waits behind another on its connection.
#pragma once

#include <cstdint>
#include <deque>

#include "tests/sim/client/partition_requests.h"
#include "tests/sim/cluster/cluster.h"

namespace pelton::sim {

class Caller {
 public:
  explicit Caller(Cluster& cluster) : cluster_(cluster) {}

  // The handler runs exactly once. A timeout or a lost connection is NETWORK_EXCEPTION.
  void send(int32_t broker, const TransactionRequest& request, TransactionHandler handler = [](const auto&) {});
  // These run the cluster until the response has arrived. The second repeats the request until the leader accepts it.
  TransactionResponse call(int32_t broker, const TransactionRequest& request);
  TransactionResponse call_leader(const Route& route, const TransactionRequest& request);
  void create_internal_topics();

 private:
  struct Channel {
    Channel(Cluster& cluster, int32_t broker);
    Link link;
    uint64_t process = 0;
    TransactionHandler handler;  // It is empty while the channel is idle.
  };

  Cluster& cluster_;
  std::deque<Channel> channels_;
};

}  // namespace pelton::sim
