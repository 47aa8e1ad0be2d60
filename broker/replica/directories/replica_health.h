// ReplicaHealth decides when a replica that could not write or read should leave its work to others, and when it has
// recovered (docs/design/replicas.md#replicas-that-cannot-work). The result is ReplicaCondition::impairment().
//
// A withdrawn replica gets no requests that could show its recovery, so a file thread writes a probe file of 256 KiB
// to its log directory once per second instead, for all replicas of the shard. The first probe comes after 2 to 16 s,
// depending on the number of relapses. One shard owns the object. It has no timer while no replica has had trouble.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/core/metadata/replica_sweep.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/partition/replica_listener.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

struct BrokerShard;

class ReplicaHealth final : private ReplicaListener {
 public:
  explicit ReplicaHealth(BrokerShard& here);
  ~ReplicaHealth();
  ReplicaHealth(const ReplicaHealth&) = delete;
  ReplicaHealth& operator=(const ReplicaHealth&) = delete;

 private:
  struct Trouble {
    Impairment cause = Impairment::kFailed;
    bool active = false;
    int episodes = 0;
    uint64_t confirm_ns = 0;  // The replica withdraws at this time, unless a probe has succeeded.
    uint64_t next_ns = 0;     // This is the time of the next probe, or the time to forget an inactive entry.
  };

  // What a check has found in one log directory.
  struct Findings {
    std::vector<ReplicaKey> due;  // These replicas wait for a probe.
    bool has_failed_log = false;
    bool is_full = false;
    bool needs_reserve = false;
  };

  void on_impaired(Partition& partition, Impairment cause) override;
  void on_replica_removed(Partition& partition) override;

  void check();
  void examine(const ReplicaKey& key, const Trouble& trouble);
  void act_on_findings();
  void confirm(Partition& partition, Impairment cause);
  void probe(storage::LogDir& home, std::vector<ReplicaKey> keys);
  void on_probed(const ReplicaKey& key, bool works);

  BrokerShard& here_;
  std::map<ReplicaKey, Trouble> troubles_;
  ReplicaSweep sweep_;
  std::map<const storage::LogDir*, Findings> findings_;
  std::set<const storage::LogDir*> probing_;
  uint64_t next_report_ns_ = 0;
  RepeatedNotice impaired_;
  RepeatedNotice recovered_;
  Timer timer_ = Timer::bind<&ReplicaHealth::check>(this);
  DeferredWork rest_ = DeferredWork::bind<&ReplicaHealth::check>(this);
};

}  // namespace pelton::broker
