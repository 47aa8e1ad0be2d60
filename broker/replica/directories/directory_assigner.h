// DirectoryAssigner keeps the directories in the metadata equal to those of one shard's logs.
//
// In a cluster, ElectionGuard may choose another id for a replica that must not lead.
//
// A replica is checked when its log or its metadata changes, and then every second until the two agree.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <set>

#include "broker/core/metadata/change_walk.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/core/request/controller_client.h"
#include "broker/replica/directories/election_guard.h"
#include "broker/replica/partition/replica_listener.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class FollowerShard;

class DirectoryAssigner final : private ReplicaListener {
 public:
  DirectoryAssigner(BrokerShard& here, PeerShard& peers, ControllerClient& controller, FollowerShard& followers);

  void on_catalog_applied();
  // Assigns a replica to the directory that it is about to move to, until the next call.
  void anticipate(const std::optional<DirectoryAssignment>& move);
  // See DirectoryShard::ready.
  [[nodiscard]] bool ready() const { return ready_.load(); }
  void stop();

 private:
  void on_replica_added(Partition& partition) override;
  void on_log_opened(Partition& partition) override;
  void on_log_offline(Partition& partition) override;
  void on_condition_changed(Partition& partition) override;
  void on_replica_removed(Partition& partition) override;

  [[nodiscard]] bool has_elections() const;
  void mark(const ReplicaKey& key);
  void on_partition_changed(const TopicInfo& topic, const PartitionInfo& info);
  void schedule();
  void defer_check();
  void check_some();
  void repeat();
  // These return the directory that has to be sent for the replica, if any.
  std::optional<Uuid> check(const ReplicaKey& key);
  std::optional<Uuid> check_in_cluster(const ReplicaKey& key, Partition* partition, const PartitionInfo& info);
  [[nodiscard]] Uuid own_directory(const ReplicaKey& key, Partition& partition) const;

  BrokerShard& here_;
  ControllerClient& controller_;
  FollowerShard& followers_;
  const bool enabled_;
  std::unique_ptr<ElectionGuard> guard_;  // It exists only if has_elections().
  ChangeWalk changes_;
  bool has_catalog_ = false;
  std::set<ReplicaKey> to_check_;
  std::set<ReplicaKey> to_repeat_;
  std::set<ReplicaKey>
      unopened_;  // These delay readiness: their logs are not open, or their refills have yet to begin.
  std::set<ReplicaKey> to_watch_;  // These are checked every second too, but they do not delay readiness.
  std::set<ReplicaKey> to_elect_;  // These have become electable, and their partition may have no leader.
  std::optional<DirectoryAssignment> anticipated_;
  int repeats_without_opening_ = 0;
  bool waits_for_logs_ = true;
  bool sending_ = false;
  bool stopped_ = false;
  std::atomic<bool> ready_{false};
  Timer check_ = Timer::bind<&DirectoryAssigner::defer_check>(this);
  DeferredWork checking_ = DeferredWork::bind<&DirectoryAssigner::check_some>(this);
  Timer repeat_ = Timer::bind<&DirectoryAssigner::repeat>(this);
};

}  // namespace pelton::broker
