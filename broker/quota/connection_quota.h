// The quotas that apply to one connection, and how long it is muted for exceeding them (KIP-219).
//
// It belongs to the connection's shard. A connection that migrates starts with a new one, and does not migrate while it
// is muted. The usage itself is in the BucketTable, which all shards share.
#pragma once

#include <cstdint>
#include <memory>

namespace pelton::broker {
struct BrokerShard;
class Request;
}  // namespace pelton::broker

namespace pelton::broker::quota {

class ClientMeter;

class ConnectionQuota {
 public:
  // A connection that is muted or postponed calls refresh() at least this often.
  static constexpr uint64_t kRefreshIntervalNs = 100'000'000;

  ConnectionQuota();
  ~ConnectionQuota();

  // The connection calls these for each request after authentication. before_handler() sets Request::quota.
  void before_handler(BrokerShard& here, Request& request);
  void after_handler(BrokerShard& here, uint64_t took_ns);
  // The response is ready, or the request has ended without one.
  void on_response(BrokerShard& here, const Request& request);

  // Sets Request::quota of a parked fetch that becomes a request again.
  void attach(BrokerShard& here, Request& request);
  // Ends the muting if the quotas of this connection have changed.
  void refresh(BrokerShard& here);

  // The connection starts no request before this time of the loop's clock. Any call may raise it.
  [[nodiscard]] uint64_t muted_until_ns() const { return muted_until_ns_; }

  // Returns how long a Produce request must wait before it is handled. See ClientMeter::produce_wait_ns().
  uint64_t produce_wait_ns(BrokerShard& here, const Request& request);
  void charge_produce(BrokerShard& here, Request& request, int16_t acks);

  // Returns the number of bytes that a consumer's fetch may read, at most `max_bytes`.
  int32_t limit_fetch(BrokerShard& here, const Request& request, int32_t max_bytes);
  // Charges the records that a fetch has read. If it returns false, the response must be empty.
  bool admit_fetch(BrokerShard& here, Request& request, uint64_t bytes);
  // The running handler serves another broker, so its time does not count.
  void exempt() { counts_time_ = false; }

 private:
  ClientMeter& meter_for(BrokerShard& here, const Request& request);
  void throttle(BrokerShard& here, Request& request, uint64_t delay_ns);

  std::unique_ptr<ClientMeter> meter_;  // It is null until the first request on a broker that has quotas.
  uint64_t muted_until_ns_ = 0;
  bool counts_time_ = false;  // The time of the running handler counts for request_percentage.
};

}  // namespace pelton::broker::quota
