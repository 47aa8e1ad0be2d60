// Measures the produced bytes, fetched bytes and processing time of one connection against its quotas.
//
// It looks the quotas up again only when the client id or the configured quotas change. The caller supplies the time.
//
// When the estimated cost of a request's jobs brings the bucket for worker time above 1/4 of a window, the connection's
// next request waits for the response.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/core/metadata/client_quotas.h"
#include "broker/core/request/time_meter.h"
#include "broker/security/quota/bucket_table.h"
#include "broker/security/quota/limit.h"

namespace pelton::broker::quota {

class ClientMeter {
 public:
  ClientMeter(BucketTable& buckets, const Windows& windows, std::string_view user)
      : buckets_(buckets), windows_(windows), user_(user) {}

  // Selects the quotas that the following calls use.
  void select(const ClientQuotas& quotas, std::string_view client_id);
  // Returns whether a change of `quotas` has affected the selected ones.
  bool refresh(const ClientQuotas& quotas);
  [[nodiscard]] bool has_quota() const;

  // A connection that has not used its bucket yet was never muted for it, so it first waits for the backlog that it
  // finds. Returns the rest of that wait. Later usage by other connections does not extend it. A small request ends
  // the wait if the quota's allowance for such requests has room for its `bytes`.
  uint64_t produce_wait_ns(uint64_t now_ns, uint64_t bytes);
  // Returns the throttle time.
  uint64_t charge_produce(uint64_t now_ns, uint64_t bytes);

  struct FetchDecision {
    bool admitted = true;
    uint64_t delay_ns = 0;
  };
  int32_t limit_fetch(uint64_t now_ns, int32_t max_bytes);
  // While the quota is exceeded, only a connection that has waited out a throttle time gets records. Connections that
  // share a quota are thus served in rotation.
  FetchDecision admit_fetch(uint64_t now_ns, uint64_t bytes);

  uint64_t request_delay_ns(uint64_t now_ns);
  void charge_time(uint64_t now_ns, uint64_t took_ns);
  // Returns the meter through which other shards charge the same quota, or null without request_percentage.
  [[nodiscard]] const std::shared_ptr<const TimeMeter>& time_meter() const { return time_meter_; }

  // One job can use the quota of many windows, which a delay of at most one window would never work off. Worker time
  // therefore has a second bucket with the rules of produced bytes.
  uint64_t worker_wait_ns(uint64_t now_ns);
  // Returns the throttle time.
  uint64_t charge_worker(uint64_t now_ns, uint64_t took_ns);
  // Returns whether jobs of this estimated duration leave so much of the quota that more may start before they end.
  bool has_room_for_jobs(uint64_t now_ns, uint64_t estimate_ns);

 private:
  struct Gauge {
    std::optional<Limit> limit;
    // Under a default client id quota, every new client id would get a full bucket. This private bucket holds the
    // connection to the rate anyway.
    uint64_t own_full_at_ns = 0;
    // The connection may use the bucket from this time on, even if other connections have exceeded the quota again.
    std::optional<uint64_t> allowed_at_ns;
  };

  Gauge& gauge(QuotaType type) { return gauges_[static_cast<size_t>(type)]; }
  bool look_up(const ClientQuotas& quotas);
  void follow_time_limit(bool reconfigured);
  uint64_t wait_ns(Gauge& gauge, uint64_t now_ns);
  uint64_t charge_in_rotation(Gauge& gauge, uint64_t now_ns, uint64_t amount);
  bool take_allowance(const Limit& limit, uint64_t now_ns, uint64_t bytes);
  uint64_t backlog_ns(const Gauge& gauge, uint64_t now_ns);
  uint64_t charge(Gauge& gauge, uint64_t now_ns, uint64_t amount, uint64_t max_backlog_ns = kMaxBacklogNs);

  BucketTable& buckets_;
  const Windows& windows_;
  std::string user_;
  std::string client_id_;
  std::optional<uint64_t> version_;  // The version of the quotas in gauges_. It is empty until select() is called.
  // The mutation gauge only shows whether that quota has changed. It is charged in mutation_quota.h.
  std::array<Gauge, kClientQuotaTypes> gauges_;
  Gauge worker_;
  std::shared_ptr<const TimeMeter> time_meter_;
};

}  // namespace pelton::broker::quota
