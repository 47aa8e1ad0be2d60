// The share coordinators of one shard: one for each partition of __share_group_state that the shard leads.
//
// Only its shard uses it. The shard's partitions outlive it.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/runtime/coordinator_shard.h"
#include "broker/coordinator/runtime/memory_gauge.h"
#include "broker/coordinator/share_state/share_coordinator.h"
#include "broker/core/shard/metadata_listener.h"
#include "reactor/base/log.h"

namespace pelton::broker::share_state {

class ShareStateShard final : public MetadataListener,
                              public coordinator::StateMachineFactory,
                              public MemoryGauge::Relief,
                              public StateContext {
 public:
  explicit ShareStateShard(BrokerShard& here);

  void on_catalog_applied(BrokerShard& here) override;
  void on_config_changed() override;
  // Fails everything that waits. Later calls get kNotCoordinator.
  void stop() { coordinators_.stop(); }

  // Runs the call on the coordinator at `place` (state_key.h), or reports why this shard cannot. `done` may run inside
  // the call.
  void submit(const coordinator::Place& place, const share::StateCall& call, ShareCoordinator::Callback done);

  // `coordinator` is null while it is not loaded, and is valid until the event loop continues.
  struct Listed {
    int32_t index = -1;  // It is -1 if there is no further coordinator.
    const ShareCoordinator* coordinator = nullptr;
  };
  // Returns the first coordinator whose partition index is at least `index`.
  Listed list_from(int32_t index);

  [[nodiscard]] const MemoryGauge& memory() const { return memory_; }
  [[nodiscard]] const coordinator::CoordinatorShard& coordinators() const { return coordinators_; }

 private:
  std::unique_ptr<coordinator::StateMachine> make(coordinator::RecordWriter& writer) override;
  void memory_is_short() override;
  [[nodiscard]] const ShareStateConfig& config() const override;
  [[nodiscard]] int32_t partition_count(Uuid topic_id) const override;
  void prune(int32_t index, int64_t offset) override;

  BrokerShard& here_;
  std::shared_ptr<const CatalogSnapshot> previous_catalog_;  // It is null while __share_group_state does not exist.
  MemoryGauge memory_;
  LogLimiter memory_log_;
  coordinator::CoordinatorShard coordinators_;  // It is last because the coordinators use the other members.
};

}  // namespace pelton::broker::share_state
