// The transaction coordinators of one shard: one for each partition of __transaction_state that the shard leads.
//
// Only its shard uses it. The shard's partitions outlive it.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "broker/coordinator/runtime/coordinator_shard.h"
#include "broker/coordinator/runtime/memory_gauge.h"
#include "broker/coordinator/transaction/transaction_coordinator.h"
#include "broker/core/shard/metadata_listener.h"
#include "broker/core/shard/transaction_channel.h"
#include "reactor/base/log.h"

namespace pelton::broker::transaction {

class TransactionShard final : public MetadataListener,
                               public coordinator::StateMachineFactory,
                               public MemoryGauge::Relief,
                               public TransactionContext {
 public:
  TransactionShard(BrokerShard& here, coordinator::TransactionChannel& channel);
  ~TransactionShard();

  void on_catalog_applied(BrokerShard& here) override;
  void on_config_changed() override;
  // Fails everything that waits. Later calls get kNotCoordinator.
  void stop();

  // Serves TransactionChannel::add_partition on the coordinator's shard. `done` may run inside the call.
  void add_partition(coordinator::AddPartition call, coordinator::ErrorCallback done);
  // Serves TransactionChannel::find_transactions for this shard's coordinators, and appends to `found`.
  proto::ErrorCode find_transactions(std::span<const int64_t> producer_ids,
                                     std::vector<coordinator::TransactionStatus>& found);

  // Runs the call on the id's coordinator, or reports why this shard cannot. `done` may run inside the call.
  void submit(std::string_view id, Call call, TransactionCoordinator::Callback done);

  // `coordinator` is null if it is elsewhere or not loaded. It is valid until the event loop continues.
  struct Found {
    proto::ErrorCode error = proto::ErrorCode::kNone;
    TransactionCoordinator* coordinator = nullptr;
    int32_t index = -1;  // Only list_from() sets it, and leaves it at -1 if there is no further coordinator.
  };
  Found find(std::string_view id);
  // Returns the first coordinator whose partition index is at least `index`.
  Found list_from(int32_t index);

  coordinator::Environment& environment() { return coordinators_.environment(); }
  const TransactionCounters& counters() const { return counters_; }
  const MemoryGauge& memory() const { return memory_; }
  [[nodiscard]] const coordinator::CoordinatorShard& coordinators() const { return coordinators_; }

 private:
  std::unique_ptr<coordinator::StateMachine> make(coordinator::RecordWriter& writer) override;
  void memory_is_short() override;
  const TransactionConfig& config() const override;
  int16_t feature_level() const override;
  bool exists(const TransactionPartition& partition) const override;
  bool has_other_brokers() const override;
  coordinator::TransactionChannel& channel() override;

  BrokerShard& here_;
  coordinator::TransactionChannel& channel_;
  MemoryGauge memory_;
  TransactionCounters counters_;
  LogLimiter memory_log_;
  coordinator::CoordinatorShard coordinators_;  // It is last because the coordinators use the other members.
};

}  // namespace pelton::broker::transaction
