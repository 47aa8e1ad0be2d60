#include "broker/security/quota/connection_quota.h"

#include <algorithm>
#include <utility>

#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"
#include "broker/security/quota/client_meter.h"
#include "broker/security/quota/quota_shard.h"

namespace pelton::broker::quota {
namespace {

uint64_t loop_time(BrokerShard& here) { return here.shard.loop().now_ns(); }

// A coordinator sends the markers of all its producers on the same connections, so muting them would stall them all.
bool carries_broker_markers(const Request& request) {
  return request.api_key() == proto::ApiKey::kWriteTxnMarkers &&
         authorize_quietly(request, Operation::kClusterAction, ResourceType::kCluster, kClusterResource);
}

uint64_t produced_bytes(const Request& request) { return request.client_id().size() + request.body().size(); }

}  // namespace

ConnectionQuota::ConnectionQuota() = default;
ConnectionQuota::ConnectionQuota(ConnectionQuota&&) noexcept = default;
ConnectionQuota& ConnectionQuota::operator=(ConnectionQuota&&) noexcept = default;
ConnectionQuota::~ConnectionQuota() = default;

void ConnectionQuota::attach(BrokerShard& here, QuotaShard& quotas, Request& request) {
  const bool limits_clients = here.catalog->client_quotas()->limits_clients();
  if (limits_clients && meter_ == nullptr) {
    meter_ = std::make_unique<ClientMeter>(quotas.buckets(), quotas.windows(), user_of(request.connection()));
  }
  bool applies = limits_clients && meter_for(here, request).has_quota();
  request.quota = applies ? this : nullptr;
  if (applies) request.time_meter = meter_->time_meter();
}

// Requests in flight may have different client ids, so each call selects the quotas of its own request.
ClientMeter& ConnectionQuota::meter_for(BrokerShard& here, const Request& request) {
  refresh(here);
  meter_->select(*here.catalog->client_quotas(), request.client_id());
  return *meter_;
}

void ConnectionQuota::refresh(BrokerShard& here) {
  if (meter_ != nullptr && meter_->refresh(*here.catalog->client_quotas())) muted_until_ns_ = 0;
}

void ConnectionQuota::before_handler(BrokerShard& here, QuotaShard& quotas, Request& request) {
  attach(here, quotas, request);
  if (request.quota == nullptr) return;
  timed_ = &request;
  if (carries_broker_markers(request)) return exempt();
  // Whether Produce and Fetch are exempt depends on their bodies, so their handlers ask for the throttle time.
  bool asks_later = request.api_key() == proto::ApiKey::kProduce || request.api_key() == proto::ApiKey::kFetch;
  if (!asks_later) throttle(here, request, meter_->request_delay_ns(loop_time(here)));
}

void ConnectionQuota::after_handler(BrokerShard& here, uint64_t took_ns) {
  if (std::exchange(timed_, nullptr) != nullptr) meter_->charge_time(loop_time(here), took_ns);
}

void ConnectionQuota::exempt() {
  if (timed_ != nullptr) std::exchange(timed_, nullptr)->time_meter.reset();
}

void ConnectionQuota::on_response(BrokerShard& here, QuotaShard& quotas, const Request& request) {
  auto delay_ms = static_cast<uint64_t>(request.throttle_ms());
  if (delay_ms == 0) return;
  ++here.counters.throttled_requests;
  here.counters.throttle_ms += delay_ms;
  ThrottleCount& count = quotas.throttled()[request.api_key()];
  ++count.requests;
  count.ms += delay_ms;
  muted_until_ns_ = std::max(muted_until_ns_, loop_time(here) + delay_ms * kNsPerMs);
}

// The muting starts before the response is ready, because the client may already have sent its next requests.
void ConnectionQuota::throttle(BrokerShard& here, Request& request, uint64_t delay_ns) {
  if (delay_ns == 0) return;
  request.throttle(to_throttle_ms(delay_ns));
  muted_until_ns_ = std::max(muted_until_ns_, loop_time(here) + delay_ns);
}

uint64_t ConnectionQuota::produce_wait_ns(BrokerShard& here, const Request& request) {
  return meter_for(here, request).produce_wait_ns(loop_time(here), produced_bytes(request));
}

void ConnectionQuota::charge_produce(BrokerShard& here, Request& request, int16_t acks) {
  ClientMeter& meter = meter_for(here, request);
  throttle(here, request, meter.charge_produce(loop_time(here), produced_bytes(request)));
  if (acks != 0) throttle(here, request, meter.request_delay_ns(loop_time(here)));
}

uint64_t ConnectionQuota::worker_wait_ns(BrokerShard& here, const Request& request) {
  return meter_for(here, request).worker_wait_ns(loop_time(here));
}

bool ConnectionQuota::has_room_for_jobs(BrokerShard& here, const Request& request, uint64_t estimate_ns) {
  return meter_for(here, request).has_room_for_jobs(loop_time(here), estimate_ns);
}

void ConnectionQuota::charge_worker(BrokerShard& here, Request& request, uint64_t took_ns) {
  throttle(here, request, meter_for(here, request).charge_worker(loop_time(here), took_ns));
}

int32_t ConnectionQuota::limit_fetch(BrokerShard& here, const Request& request, int32_t max_bytes) {
  return meter_for(here, request).limit_fetch(loop_time(here), max_bytes);
}

bool ConnectionQuota::admit_fetch(BrokerShard& here, Request& request, uint64_t bytes) {
  ClientMeter& meter = meter_for(here, request);
  ClientMeter::FetchDecision decision = meter.admit_fetch(loop_time(here), bytes);
  throttle(here, request, std::max(decision.delay_ns, meter.request_delay_ns(loop_time(here))));
  return decision.admitted;
}

}  // namespace pelton::broker::quota
