#include "broker/security/quota/client_meter.h"

#include <algorithm>

namespace pelton::broker::quota {
namespace {

// A fetch may always read what the quota allows in this time. Every connection can be one such response ahead of the
// quota, so a larger share would make the rate less exact.
constexpr uint64_t kFetchShareNs = 100 * kNsPerMs;
// The allowance for small Produce requests holds one window of the quota, within these bounds.
constexpr uint64_t kMinAllowanceBytes = 4 * 1024;
constexpr uint64_t kMaxAllowanceBytes = 64 * 1024;
// It refills at 1/4 of the rate, so the backlog that its requests add to the quota stays bounded.
constexpr uint64_t kAllowanceDivisor = 4;

// Returns the key of a further bucket of the same quota.
BucketKey derived_key(const BucketTable& buckets, BucketKey key, std::string_view purpose) {
  key.id = buckets.hash(key.id, purpose);
  key.owner = buckets.hash(key.owner, purpose);
  return key;
}

// The capped delay may never work off the backlog, so usage older than all windows is forgotten.
uint64_t max_time_backlog_ns(const Windows& windows) { return windows.one_ns + windows.all_ns; }

class BucketTimeMeter final : public TimeMeter {
 public:
  BucketTimeMeter(BucketTable& buckets, const Limit& limit, uint64_t max_backlog_ns)
      : buckets_(buckets), limit_(limit), max_backlog_ns_(max_backlog_ns) {}

  void charge(uint64_t now_ns, uint64_t took_ns) const override {
    buckets_.charge(limit_.key, now_ns, limit_.cost_ns(took_ns), max_backlog_ns_);
  }

 private:
  BucketTable& buckets_;
  Limit limit_;
  uint64_t max_backlog_ns_;
};

}  // namespace

void ClientMeter::select(const ClientQuotas& quotas, std::string_view client_id) {
  if (version_ == quotas.version() && client_id == client_id_) return;
  client_id_ = client_id;
  look_up(quotas);
}

bool ClientMeter::refresh(const ClientQuotas& quotas) {
  return version_ && version_ != quotas.version() && look_up(quotas);
}

bool ClientMeter::look_up(const ClientQuotas& quotas) {
  bool reconfigured = version_ != quotas.version();
  version_ = quotas.version();
  bool changed = false;
  for (size_t i = 0; i < gauges_.size(); ++i) {
    Gauge& each = gauges_[i];
    auto limit = find_limit(buckets_, quotas, static_cast<QuotaType>(i), user_, client_id_);
    if (limit == each.limit) continue;
    changed = true;
    each = {.limit = limit, .own_full_at_ns = reconfigured ? 0 : each.own_full_at_ns};
    if (static_cast<QuotaType>(i) == QuotaType::kRequestTime) follow_time_limit(reconfigured);
  }
  return changed;
}

void ClientMeter::follow_time_limit(bool reconfigured) {
  const std::optional<Limit>& limit = gauge(QuotaType::kRequestTime).limit;
  worker_ = {.limit = limit, .own_full_at_ns = reconfigured ? 0 : worker_.own_full_at_ns};
  time_meter_.reset();
  if (!limit) return;
  worker_.limit->key = derived_key(buckets_, limit->key, "workers");
  time_meter_ = std::make_shared<BucketTimeMeter>(buckets_, *limit, max_time_backlog_ns(windows_));
}

bool ClientMeter::has_quota() const {
  return std::ranges::any_of(gauges_, [](const Gauge& each) { return each.limit.has_value(); });
}

uint64_t ClientMeter::backlog_ns(const Gauge& gauge, uint64_t now_ns) {
  uint64_t shared_ns = buckets_.backlog_ns(gauge.limit->key, now_ns);
  return gauge.limit->key.chosen_by_client ? std::max(shared_ns, excess_ns(gauge.own_full_at_ns, now_ns)) : shared_ns;
}

uint64_t ClientMeter::charge(Gauge& gauge, uint64_t now_ns, uint64_t amount, uint64_t max_backlog_ns) {
  uint64_t cost_ns = gauge.limit->cost_ns(amount);
  uint64_t shared_ns = buckets_.charge(gauge.limit->key, now_ns, cost_ns, max_backlog_ns);
  if (!gauge.limit->key.chosen_by_client) return shared_ns;
  gauge.own_full_at_ns = add_cost(gauge.own_full_at_ns, now_ns, cost_ns, max_backlog_ns);
  return std::max(shared_ns, gauge.own_full_at_ns - now_ns);
}

uint64_t ClientMeter::wait_ns(Gauge& gauge, uint64_t now_ns) {
  if (!gauge.limit) return 0;
  if (!gauge.allowed_at_ns) gauge.allowed_at_ns = now_ns + excess_ns(backlog_ns(gauge, now_ns), windows_.one_ns);
  return excess_ns(*gauge.allowed_at_ns, now_ns);
}

uint64_t ClientMeter::charge_in_rotation(Gauge& gauge, uint64_t now_ns, uint64_t amount) {
  if (!gauge.limit) return 0;
  uint64_t delay_ns = excess_ns(charge(gauge, now_ns, amount), windows_.one_ns);
  // A connection that is not muted holds no place in the rotation, like a new one.
  gauge.allowed_at_ns = delay_ns > 0 ? std::optional(now_ns) : std::nullopt;
  return delay_ns;
}

// Nothing is reserved for a request that does not fit, so larger requests cannot keep smaller ones waiting.
bool ClientMeter::take_allowance(const Limit& limit, uint64_t now_ns, uint64_t bytes) {
  const double window_bytes = static_cast<double>(windows_.one_ns) / limit.ns_per_unit;
  const auto size = static_cast<uint64_t>(std::clamp<double>(window_bytes, kMinAllowanceBytes, kMaxAllowanceBytes));
  if (bytes > size) return false;
  const BucketKey key = derived_key(buckets_, limit.key, "allowance");
  const uint64_t cost_ns = limit.cost_ns(kAllowanceDivisor * bytes);
  if (buckets_.backlog_ns(key, now_ns) + cost_ns > limit.cost_ns(kAllowanceDivisor * size)) return false;
  buckets_.charge(key, now_ns, cost_ns);
  return true;
}

uint64_t ClientMeter::produce_wait_ns(uint64_t now_ns, uint64_t bytes) {
  Gauge& produce = gauge(QuotaType::kProduce);
  const uint64_t left_ns = wait_ns(produce, now_ns);
  return left_ns > 0 && take_allowance(*produce.limit, now_ns, bytes) ? 0 : left_ns;
}

uint64_t ClientMeter::charge_produce(uint64_t now_ns, uint64_t bytes) {
  return charge_in_rotation(gauge(QuotaType::kProduce), now_ns, bytes);
}

int32_t ClientMeter::limit_fetch(uint64_t now_ns, int32_t max_bytes) {
  const Gauge& fetch = gauge(QuotaType::kFetch);
  if (!fetch.limit) return max_bytes;
  uint64_t unused_ns = fetch.allowed_at_ns ? 0 : excess_ns(windows_.one_ns, backlog_ns(fetch, now_ns));
  double bytes = static_cast<double>(std::max(unused_ns, kFetchShareNs)) / fetch.limit->ns_per_unit;
  return static_cast<int32_t>(std::min<double>(max_bytes, std::max(bytes, 1.0)));
}

ClientMeter::FetchDecision ClientMeter::admit_fetch(uint64_t now_ns, uint64_t bytes) {
  Gauge& fetch = gauge(QuotaType::kFetch);
  if (!fetch.limit || bytes == 0) return {};
  bool has_waited = fetch.allowed_at_ns && *fetch.allowed_at_ns <= now_ns;
  FetchDecision decision;
  if (!has_waited) decision.delay_ns = excess_ns(backlog_ns(fetch, now_ns), windows_.one_ns);
  decision.admitted = decision.delay_ns == 0;
  if (decision.admitted) decision.delay_ns = excess_ns(charge(fetch, now_ns, bytes), windows_.one_ns);
  fetch.allowed_at_ns = decision.delay_ns > 0 ? std::optional(now_ns + decision.delay_ns) : std::nullopt;
  return decision;
}

// As in Apache Kafka, the delay is at most one window, so that heartbeats still arrive in time.
uint64_t ClientMeter::request_delay_ns(uint64_t now_ns) {
  const Gauge& time = gauge(QuotaType::kRequestTime);
  return time.limit ? std::min(excess_ns(backlog_ns(time, now_ns), windows_.one_ns), windows_.one_ns) : 0;
}

void ClientMeter::charge_time(uint64_t now_ns, uint64_t took_ns) {
  Gauge& time = gauge(QuotaType::kRequestTime);
  if (time.limit) charge(time, now_ns, took_ns, max_time_backlog_ns(windows_));
}

uint64_t ClientMeter::worker_wait_ns(uint64_t now_ns) { return wait_ns(worker_, now_ns); }

uint64_t ClientMeter::charge_worker(uint64_t now_ns, uint64_t took_ns) {
  charge_time(now_ns, took_ns);
  return std::max(charge_in_rotation(worker_, now_ns, took_ns), request_delay_ns(now_ns));
}

bool ClientMeter::has_room_for_jobs(uint64_t now_ns, uint64_t estimate_ns) {
  return !worker_.limit || backlog_ns(worker_, now_ns) + worker_.limit->cost_ns(estimate_ns) <= windows_.one_ns / 4;
}

}  // namespace pelton::broker::quota
