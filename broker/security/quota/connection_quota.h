// The quotas that apply to one connection, and how long it is muted for exceeding them (KIP-219).
//
// It belongs to the connection's shard. A connection that migrates takes it along, and does not migrate while it is
// muted. The usage itself is in the BucketTable, which all shards share.
#pragma once

#include <cstdint>
#include <memory>

namespace pelton::broker {
struct BrokerShard;
class Request;
}  // namespace pelton::broker

namespace pelton::broker::quota {

class ClientMeter;
class QuotaShard;

class ConnectionQuota {
 public:
  // A connection that is muted or postponed calls refresh() at least this often.
  static constexpr uint64_t kRefreshIntervalNs = 100'000'000;

  ConnectionQuota();
  ConnectionQuota(ConnectionQuota&&) noexcept;
  ConnectionQuota& operator=(ConnectionQuota&&) noexcept;
  ~ConnectionQuota();

  // The connection calls these for each request after authentication. before_handler() sets Request::quota.
  void before_handler(BrokerShard& here, QuotaShard& quotas, Request& request);
  void after_handler(BrokerShard& here, uint64_t took_ns);
  // The response is ready, or the request has ended without one.
  void on_response(BrokerShard& here, QuotaShard& quotas, const Request& request);

  // Sets Request::quota and Request::time_meter of a parked fetch that becomes a request again.
  void attach(BrokerShard& here, QuotaShard& quotas, Request& request);
  // Ends the muting if the quotas of this connection have changed.
  void refresh(BrokerShard& here);

  // The connection starts no request before this time of the loop's clock. Any call may raise it.
  [[nodiscard]] uint64_t muted_until_ns() const { return muted_until_ns_; }

  // Returns how long a Produce request must wait before it is handled. See ClientMeter::produce_wait_ns().
  uint64_t produce_wait_ns(BrokerShard& here, const Request& request);
  void charge_produce(BrokerShard& here, Request& request, int16_t acks);

  // Returns how long a request must wait before it submits jobs to the worker pool.
  uint64_t worker_wait_ns(BrokerShard& here, const Request& request);
  // See ClientMeter::has_room_for_jobs().
  bool has_room_for_jobs(BrokerShard& here, const Request& request, uint64_t estimate_ns);
  // Charges the CPU time of a request's jobs, and raises the request's throttle time.
  void charge_worker(BrokerShard& here, Request& request, uint64_t took_ns);

  // Mutes the connection, and makes the response report that.
  void throttle(BrokerShard& here, Request& request, uint64_t delay_ns);

  // Returns the number of bytes that a consumer's fetch may read, at most `max_bytes`.
  int32_t limit_fetch(BrokerShard& here, const Request& request, int32_t max_bytes);
  // Charges the records that a fetch has read. If it returns false, the response must be empty.
  bool admit_fetch(BrokerShard& here, Request& request, uint64_t bytes);
  // The time that the running handler's request uses on shards does not count.
  void exempt();

 private:
  ClientMeter& meter_for(BrokerShard& here, const Request& request);

  std::unique_ptr<ClientMeter> meter_;  // It is null until the first request on a broker that has quotas.
  uint64_t muted_until_ns_ = 0;
  Request* timed_ = nullptr;  // The request whose handler is running, if its time counts for request_percentage.
};

}  // namespace pelton::broker::quota
