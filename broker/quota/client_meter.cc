#include "broker/quota/client_meter.h"

#include <algorithm>

namespace pelton::broker::quota {
namespace {

// A fetch may always read what the quota allows in this time. Every connection can be one such response ahead of the
// quota, so a larger share would make the rate less exact.
constexpr uint64_t kFetchShareNs = 100 * kNsPerMs;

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
  }
  return changed;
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

uint64_t ClientMeter::produce_wait_ns(uint64_t now_ns) {
  Gauge& produce = gauge(QuotaType::kProduce);
  if (!produce.limit) return 0;
  if (!produce.allowed_at_ns) produce.allowed_at_ns = now_ns + excess_ns(backlog_ns(produce, now_ns), windows_.one_ns);
  return excess_ns(*produce.allowed_at_ns, now_ns);
}

uint64_t ClientMeter::charge_produce(uint64_t now_ns, uint64_t bytes) {
  Gauge& produce = gauge(QuotaType::kProduce);
  if (!produce.limit) return 0;
  uint64_t delay_ns = excess_ns(charge(produce, now_ns, bytes), windows_.one_ns);
  // A connection that is not muted holds no place in the rotation, like a new one.
  produce.allowed_at_ns = delay_ns > 0 ? std::optional(now_ns) : std::nullopt;
  return delay_ns;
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

// The capped delay may never work off the backlog, so usage older than all windows is forgotten.
void ClientMeter::charge_time(uint64_t now_ns, uint64_t took_ns) {
  Gauge& time = gauge(QuotaType::kRequestTime);
  if (time.limit) charge(time, now_ns, took_ns, windows_.one_ns + windows_.all_ns);
}

}  // namespace pelton::broker::quota
