// The quotas that apply to one connection, and how long it is muted for exceeding them (KIP-219).
//
// It belongs to the connection's shard. A connection that migrates starts with a new one, and does not migrate while it
// is muted.
#pragma once

#include <cstdint>

namespace pelton::broker {
struct BrokerShard;
class Request;
}  // namespace pelton::broker

namespace pelton::broker::quota {

class ConnectionQuota {
 public:
  // The connection calls these for each request after authentication. before_handler() sets Request::quota.
  void before_handler(BrokerShard& here, Request& request);
  void after_handler(BrokerShard& here, uint64_t took_ns);
  // The response is ready, or the request has ended without one.
  void on_response(BrokerShard& here, const Request& request);

  // The connection starts no request before this time of the loop's clock. Any of the calls above may raise it.
  [[nodiscard]] uint64_t muted_until_ns() const { return muted_until_ns_; }

 private:
  uint64_t muted_until_ns_ = 0;
};

}  // namespace pelton::broker::quota
