// LogHealer schedules the repairs of one shard's replicas with missing or damaged ranges, and applies the rules for a
// repair that is slow or impossible (broker/replica/rules/healing_rules.h).
//
// FollowerShard owns it. It has no timer while no replica has such a range.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "broker/core/metadata/replica_key.h"
#include "broker/replica/follower/repair_round.h"

namespace pelton::broker {

class LogHealer final : public ReplicaListener {
 public:
  LogHealer(BrokerShard& here, PeerShard& peers, FollowerCounters& counters);

  // Starts to look after the replica if it has a missing or damaged range.
  void watch(Partition& partition);
  void stop();

 private:
  struct Entry {
    std::unique_ptr<RepairRound> round;
    // A change of these two since the last round began ends the backoff.
    uint32_t findings = 0;
    std::pair<int32_t, ptrdiff_t> sources;  // These are the partition epoch and the number of active replicas.
    uint64_t ended_ns = 0;
    uint64_t backoff_ns = 0;
    uint64_t handover_ns = 0;
    uint64_t handover_backoff_ns = 0;
    int32_t freed_reader_epoch = -1;  // A handover to an intact copy was last attempted in this leader epoch.
    bool slow_logged = false;
    bool accepts_loss = false;  // It applies to the last round.
  };

  void on_log_opened(Partition& partition) override;
  void on_log_offline(Partition& partition) override { forget(partition); }
  void on_replica_removed(Partition& partition) override { forget(partition); }
  void on_condition_changed(Partition& partition) override { watch(partition); }

  void forget(const Partition& partition);
  void check_soon();
  void check();
  bool is_due(Entry& entry, Partition& partition, const PartitionInfo& info) const;
  void end_round(Entry& entry, Partition& partition);
  void log_slow_attempt(Entry& entry, Partition& partition);
  void consider_handover(Entry& entry, Partition& partition);

  BrokerShard& here_;
  RepairContext context_;
  RepeatedNotice slow_;
  RepeatedNotice unrepaired_;
  RepeatedNotice handovers_;
  std::map<ReplicaKey, Entry> entries_;
  bool stopped_ = false;
  Timer timer_ = Timer::bind<&LogHealer::check>(this);
};

}  // namespace pelton::broker
