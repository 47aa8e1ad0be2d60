// The group coordinators of one shard: one for each partition of __consumer_offsets that the shard leads.
//
// Only its shard uses it. The shard's partitions outlive it.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string_view>

#include "broker/coordinator/group/group_coordinator.h"
#include "broker/coordinator/group_type/group_config.h"
#include "broker/coordinator/runtime/coordinator_shard.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/metadata_listener.h"
#include "reactor/base/log.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::group {

class GroupShard final : public MetadataListener,
                         public coordinator::StateMachineFactory,
                         public MemoryGauge::Relief,
                         public TopicDirectory {
 public:
  // The channel outlives it.
  GroupShard(BrokerShard& here, share::ShareStateChannel& share_states);
  ~GroupShard();

  // After the shard's partitions have followed here.catalog.
  void on_catalog_applied(BrokerShard& here) override;
  void on_config_changed() override;
  // Answers everything that waits; from now on every group is elsewhere.
  void stop() { coordinators_.stop(); }

  // A group's coordinator, or why it cannot answer: not here, loading, overloaded.
  struct Found {
    proto::ErrorCode error = proto::ErrorCode::kNone;
    GroupCoordinator* coordinator = nullptr;
    coordinator::RecordWriter* writer = nullptr;
  };
  Found find(std::string_view group_id);
  // For what waits for no write: overload is no reason to turn it away.
  Found find_loaded(std::string_view group_id);

  // The coordinator of the first partition from `index` on that this shard has; index -1: none.
  struct Listed {
    int32_t index = -1;
    proto::ErrorCode error = proto::ErrorCode::kNone;
    GroupCoordinator* coordinator = nullptr;  // nullptr unless active
  };
  Listed list_from(int32_t index);
  const MemoryGauge& memory() const { return memory_; }
  [[nodiscard]] const coordinator::CoordinatorShard& coordinators() const { return coordinators_; }
  // Removes unused groups if another shard lacks memory that this shard has borrowed.
  void return_borrowed_memory();

  // Writes a transaction's marker to a partition of __consumer_offsets, which commits or discards the transaction's
  // offsets. `done` receives a coordinator's error (kNotCoordinator, kCoordinatorLoadInProgress and
  // kCoordinatorNotAvailable are retriable) or that of a stale marker. It may run inside the call.
  void complete_transaction(int32_t partition, const coordinator::Marker& marker, coordinator::ErrorCallback done);

 private:
  // The snapshots keep the topics alive. The coordinators have not received these changes yet.
  struct PendingChanges {
    std::shared_ptr<const CatalogSnapshot> before;
    std::shared_ptr<const CatalogSnapshot> after;
    TopicChanges changes;
  };

  // Passes a few topics of the oldest pending changes to all coordinators.
  void report_some_changes();
  void report_changes();
  void remove_unused_groups();
  std::unique_ptr<coordinator::StateMachine> make(coordinator::RecordWriter& writer) override;
  // --- MemoryGauge::Relief, TopicDirectory ---
  void memory_is_short() override;
  bool exists(std::string_view name, Uuid id) const override;
  const std::shared_ptr<const CatalogSnapshot>& catalog() const override;

  BrokerShard& here_;
  share::ShareStateChannel& share_states_;
  const GroupConfig config_;
  MemoryGauge memory_;
  LogLimiter short_log_;
  std::shared_ptr<const CatalogSnapshot> applied_;
  std::deque<PendingChanges> pending_changes_;
  DeferredWork reporting_ = DeferredWork::bind<&GroupShard::report_changes>(this);
  coordinator::CoordinatorShard coordinators_;  // It is last because the coordinators use the other members.
};

}  // namespace pelton::broker::group
