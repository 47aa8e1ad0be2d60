#include "tests/sim/cluster/requests.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

namespace pelton::sim {

using proto::ErrorCode;

Caller::Channel::Channel(Cluster& cluster, int32_t broker)
    : link(
          cluster.world, cluster.network, 0, "caller",
          [this] {
            if (handler) std::exchange(handler, nullptr)({.error = ErrorCode::kNetworkException});
          },
          [&cluster](const std::string& what) { cluster.report.fail(what); }) {
  link.set_plain_port(broker_port(broker));
}

void Caller::send(int32_t broker, const TransactionRequest& request, TransactionHandler handler) {
  auto idle = std::ranges::find_if(
      channels_, [&](const Channel& each) { return !each.handler && each.link.port() == broker_port(broker); });
  Channel& channel = idle != channels_.end() ? *idle : channels_.emplace_back(cluster_, broker);
  channel.handler = std::move(handler);
  // A connection to an earlier process may not have noticed its end yet.
  uint64_t process = cluster_.machine(broker).process.starts();
  if (std::exchange(channel.process, process) != process || !channel.link.open()) channel.link.connect();
  request(channel.link,
          [&channel](const TransactionResponse& response) { std::exchange(channel.handler, nullptr)(response); });
}

TransactionResponse Caller::call(int32_t broker, const TransactionRequest& request) {
  std::optional<TransactionResponse> result;
  send(broker, request, [&](const TransactionResponse& response) { result = response; });
  while (!result) cluster_.run_for(kMilli);
  return *result;
}

TransactionResponse Caller::call_leader(const Route& route, const TransactionRequest& request) {
  TransactionResponse response;
  cluster_.await_none([&] {
    int32_t leader = cluster_.controller.partition(route).leader;
    response = leader < 0 ? TransactionResponse{.error = ErrorCode::kLeaderNotAvailable} : call(leader, request);
    if (response.error == ErrorCode::kNone) return std::string();
    return fmt::format("a request for {}-{} gets error {}", route.topic, route.partition, wire(response.error));
  });
  return response;
}

void Caller::create_internal_topics() {
  for (bool transactional : {false, true}) {
    cluster_.await("an internal topic", [&] {
      return call(cluster_.any_broker(), find_coordinator_request("any", transactional)).error == ErrorCode::kNone;
    });
  }
  cluster_.await_healthy();
}

}  // namespace pelton::sim
