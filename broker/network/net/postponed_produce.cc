#include "broker/network/net/postponed_produce.h"

#include <algorithm>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection.h"
#include "broker/network/net/connection_set.h"
#include "broker/security/quota/connection_quota.h"
#include "reactor/base/duration.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {
namespace {

// A producer with acks=0 may close its socket right after sending. Its request is kept if it is due within this time.
constexpr uint64_t kMaxOrphanWaitNs = 10'000'000'000;
// A request holds its frame while it waits, which must not keep other clients waiting for memory.
constexpr uint64_t kMaxWaitInShortageNs = 1'000'000'000;
constexpr uint64_t kMinPatienceNs = 1'000'000'000;

uint64_t remaining_wait_ns(BrokerShard& here, const Request& request, Postponement::Quota quota) {
  return quota == Postponement::Quota::kByteRate ? request.quota->produce_wait_ns(here, request)
                                                 : request.quota->worker_wait_ns(here, request);
}

// It is state of its request.
class PostponedProduce {
 public:
  PostponedProduce(BrokerShard& here, Request& request, const Postponement& postponement)
      : here_(here), request_(request), postponement_(postponement) {
    Connection::of(request).wait_for(request);
    request.begin_wait({WaitCause::kQuota});
    request.set_on_end_wait(this, [](void* self) { static_cast<PostponedProduce*>(self)->connection_ends_ = true; });
  }

  void wait(uint64_t wait_ns) {
    here_.start_timer(timer_, std::min(wait_ns, quota::ConnectionQuota::kRefreshIntervalNs));
  }

 private:
  void on_timer() {
    const MeteredScope metered(here_.shard.io(), request_.time_meter);
    const uint64_t wait_ns = remaining_wait_ns(here_, request_, postponement_.quota);
    if (wait_ns == 0 || here_.stopping) return postponement_.resume(here_, request_);
    Connection& connection = Connection::of(request_);
    if (wait_ns > kMaxOrphanWaitNs && (connection_ends_ || connection.peer_has_finished())) {
      connection.end_soon(CloseReason::kClient, "client disconnected while its Produce request waited for its quota");
    } else if (wait_ns > kMaxWaitInShortageNs && memory_is_short()) {
      if (postponement_.acks == 0) {
        connection.end_soon(CloseReason::kMemory, "client exceeds its quota while memory for requests is short");
      }
    } else if (!outlasts_client()) {
      return wait(wait_ns);
    }
    request_.quota->throttle(here_, request_, wait_ns);
    postponement_.refuse(here_, request_);
  }

  [[nodiscard]] bool memory_is_short() const {
    ConnectionSet& set = Connection::of(request_).set();
    return !set.receive_pool().has_plenty() || set.memory().is_short();
  }

  // A client that times out reconnects, and its wait would start over. It therefore gets a response after 2/3 of its
  // timeout. A producer with acks=0 has no timeout.
  [[nodiscard]] bool outlasts_client() const {
    const uint64_t patience_ns = std::max(ns_of_ms(postponement_.timeout_ms) / 3 * 2, kMinPatienceNs);
    return postponement_.acks != 0 && here_.shard.loop().now_ns() - request_.times().received >= patience_ns;
  }

  BrokerShard& here_;
  Request& request_;
  Postponement postponement_;
  bool connection_ends_ = false;
  Timer timer_ = Timer::bind<&PostponedProduce::on_timer>(this);
};

}  // namespace

bool postpone_produce(BrokerShard& here, Request& request, const Postponement& postponement) {
  uint64_t wait_ns = remaining_wait_ns(here, request, postponement.quota);
  if (wait_ns > 0) request.make_state<PostponedProduce>(here, request, postponement).wait(wait_ns);
  return wait_ns > 0;
}

}  // namespace pelton::broker
