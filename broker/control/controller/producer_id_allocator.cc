#include "broker/control/controller/producer_id_allocator.h"

#include <memory>
#include <utility>

#include "broker/control/controller/writer.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;

constexpr int64_t kProducerIdBlock = 1'000;
// The next block is requested when fewer ids are left.
constexpr int64_t kProducerIdReserve = 100;

}  // namespace

// Moves the end of the ids that were ever given out.
class ProducerIdAllocator::ProducerIdBlock final : public CatalogChange {
 public:
  explicit ProducerIdBlock(ProducerIdAllocator& owner) : owner_(owner) {}

  [[nodiscard]] bool makes_nothing() const override { return true; }

  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& /*step*/) override {
    first_ = state.next_producer_id();
    int32_t node_id = owner_.node_id_;
    const BrokerRegistration* broker = state.broker(node_id);
    proto::ProducerIdsRecord record;
    record.broker_id = proto::BrokerId(node_id);
    record.broker_epoch = broker == nullptr ? -1 : broker->epoch;
    record.next_producer_id = first_ + kProducerIdBlock;
    records.add(record);
    return true;
  }
  void committed() override { committed_ = true; }
  // Another change of the round may have failed.
  void done(ErrorCode error) override { owner_.on_producer_ids(committed_ ? ErrorCode::kNone : error, first_); }

 private:
  ProducerIdAllocator& owner_;
  int64_t first_ = 0;
  bool committed_ = false;
};

void ProducerIdAllocator::next_producer_id(ProducerIdWaiter& waiter) {
  producer_id_waiters_.push_back(waiter);
  hand_out_producer_ids();
}

void ProducerIdAllocator::hand_out_producer_ids() {
  while (!producer_id_waiters_.empty() && next_producer_id_ < producer_id_block_end_) {
    ProducerIdWaiter& waiter = producer_id_waiters_.front();
    producer_id_waiters_.pop_front();
    waiter.ready(waiter.owner, ErrorCode::kNone, next_producer_id_++);
  }
  bool low = producer_id_block_end_ - next_producer_id_ < kProducerIdReserve;
  if (!low || block_requested_) return;
  block_requested_ = true;
  if (writer_.submit(std::make_unique<ProducerIdBlock>(*this)) != nullptr) {
    on_producer_ids(ErrorCode::kCoordinatorLoadInProgress, 0);
  }
}

void ProducerIdAllocator::on_producer_ids(ErrorCode error, int64_t first) {
  block_requested_ = false;
  if (error == ErrorCode::kNone) {
    next_producer_id_ = first;
    producer_id_block_end_ = first + kProducerIdBlock;
    return hand_out_producer_ids();
  }
  auto waiters = std::move(producer_id_waiters_);
  while (!waiters.empty()) {
    ProducerIdWaiter& waiter = waiters.front();
    waiters.pop_front();
    waiter.ready(waiter.owner, error, -1);
  }
}

}  // namespace pelton::broker
