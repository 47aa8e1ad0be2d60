#include "broker/control/cluster/producer_id_blocks.h"

#include <limits>

#include "broker/core/shard/broker_shard.h"
#include "proto/messages/allocate_producer_ids.h"

namespace pelton::broker {

ProducerIdBlocks::ProducerIdBlocks(BrokerShard& here, PeerShard& peers)
    : here_(here), controller_(peers, Peer::kActiveController, here.config.cluster.session_timeout_ms) {}

void ProducerIdBlocks::next_producer_id(ProducerIdWaiter& waiter) {
  if (blocks_.empty() && !stopped_) {
    waiters_.push_back(waiter);
  } else {
    complete(waiter);
  }
  refill();
}

void ProducerIdBlocks::refill() {
  if (stopped_ || blocks_.size() > 1 || controller_.pending() > 0) return;
  controller_.call<proto::AllocateProducerIdsRequest, proto::AllocateProducerIdsResponse>(
      [this](auto& request, proto::Arena&, int16_t) {
        request.broker_id = proto::BrokerId(here_.config.node_id);
        request.broker_epoch = here_.broker_epoch;
      },
      [this](auto& result) {
        int64_t first = result.message.producer_id_start.value;
        int64_t count = result.message.producer_id_len;
        bool valid = first >= allocated_end_ && count > 0 && first <= std::numeric_limits<int64_t>::max() - count;
        if (!result.error && result.message.error_code == 0 && valid) {
          allocated_end_ = first + count;
          blocks_.push_back({first, allocated_end_});
        }
        complete_all();
      });
}

void ProducerIdBlocks::stop() {
  stopped_ = true;
  complete_all();
}

void ProducerIdBlocks::complete(ProducerIdWaiter& waiter) {
  if (blocks_.empty()) return waiter.ready(waiter.owner, proto::ErrorCode::kCoordinatorLoadInProgress, -1);
  int64_t id = blocks_.front().next++;
  if (blocks_.front().next == blocks_.front().end) blocks_.pop_front();
  waiter.ready(waiter.owner, proto::ErrorCode::kNone, id);
}

void ProducerIdBlocks::complete_all() {
  IntrusiveList<ProducerIdWaiter, ProducerIdWaiterTag> waiters;
  waiters.swap(waiters_);
  while (!waiters.empty()) {
    ProducerIdWaiter& waiter = waiters.front();
    waiters.pop_front();
    complete(waiter);
  }
}

}  // namespace pelton::broker
