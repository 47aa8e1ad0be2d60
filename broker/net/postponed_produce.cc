#include "broker/net/postponed_produce.h"

#include <algorithm>

#include "broker/net/connection.h"
#include "broker/net/connection_set.h"
#include "broker/quota/connection_quota.h"
#include "broker/shard/broker_shard.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {
namespace {

// A producer with acks=0 may close its socket right after sending. Its request is kept if it is due within this time.
constexpr uint64_t kMaxOrphanWaitNs = 10'000'000'000;
// A request holds its frame while it waits, which must not keep other clients waiting for memory.
constexpr uint64_t kMaxWaitInShortageNs = 1'000'000'000;

// It is state of its request.
class PostponedProduce {
 public:
  PostponedProduce(BrokerShard& here, Request& request, Request::Continue resume)
      : here_(here), request_(request), resume_(resume) {
    Connection::of(request).wait_for(request);
    request.set_on_end_wait(this, [](void* self) { static_cast<PostponedProduce*>(self)->connection_ends_ = true; });
  }

  void wait(uint64_t wait_ns) {
    Loop& loop = here_.shard.loop();
    loop.timers().start(timer_, loop.now_ns() + std::min(wait_ns, quota::ConnectionQuota::kRefreshIntervalNs));
  }

 private:
  void on_timer() {
    uint64_t wait_ns = request_.quota->produce_wait_ns(here_, request_);
    if (wait_ns == 0 || here_.stopping) return resume_(here_, request_);
    if (wait_ns > kMaxOrphanWaitNs && (connection_ends_ || Connection::of(request_).peer_has_finished()))
      return request_.close_connection("client disconnected while its Produce request waited for its quota",
                                       CloseReason::kClient);
    ConnectionSet& connections = *here_.connections;
    if (wait_ns > kMaxWaitInShortageNs && (!connections.receive_pool().has_plenty() || connections.memory().is_short()))
      return request_.close_connection("client exceeds its producer_byte_rate while memory for requests is short",
                                       CloseReason::kMemory);
    wait(wait_ns);
  }

  BrokerShard& here_;
  Request& request_;
  Request::Continue resume_;
  bool connection_ends_ = false;
  Timer timer_ = Timer::bind<&PostponedProduce::on_timer>(this);
};

}  // namespace

bool postpone_produce(BrokerShard& here, Request& request, Request::Continue resume) {
  uint64_t wait_ns = request.quota->produce_wait_ns(here, request);
  if (wait_ns > 0) request.make_state<PostponedProduce>(here, request, resume).wait(wait_ns);
  return wait_ns > 0;
}

}  // namespace pelton::broker
