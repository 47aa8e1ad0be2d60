// LeaderRecovery compares the logs of one shard's uncleanly elected leaders with the other replicas. It then lets each
// one lead, copy what it lacks, or withdraw (broker/replica/rules/recovery_rules.h).
//
// It has no timer while no replica is recovering.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/replica_sweep.h"
#include "broker/replica/recovery/copy_queries.h"
#include "broker/replica/rules/recovery_rules.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class CopyAcceptor;
class FollowerShard;
class IsrShard;

class LeaderRecovery {
 public:
  LeaderRecovery(BrokerShard& here, CopyQueries& queries, CopyAcceptor& acceptor, FollowerShard& followers,
                 IsrShard& isr);

  // Call it with each catalog in which this broker is unfenced.
  void on_unfenced();
  // Does nothing unless the replica is recovering.
  void watch(Partition& partition);

 private:
  struct Attempt {
    int32_t leader_epoch = -1;
    uint64_t began_ns = 0;
    bool wait_logged = false;
    std::unique_ptr<CopySurvey> survey;  // It is null during a copy.
    uint64_t deadline_ns = 0;            // The survey ends at this time, and so does a copy without progress.
    int stalls = 0;
    LogEnd target;
    int64_t reached = 0;
    KnownCommit committed;
    uint64_t remote_deadline_ns = 0;  // An empty leader waits for its remote segments until this time.
    uint64_t next_survey_ns = 0;
  };

  void check();
  // These return whether the attempt has ended.
  bool advance(Partition& partition, Attempt& attempt);
  bool check_copy(Partition& partition, Attempt& attempt);
  bool compare(Partition& partition, Attempt& attempt);
  bool take_step(Partition& partition, Attempt& attempt, const RecoveryStep& step);
  bool lead(Partition& partition, Attempt& attempt);
  bool withdraw(Partition& partition, int32_t ahead, RecoveryStep::Obstacle obstacle);

  [[nodiscard]] bool waits_for(const Attempt& attempt, int32_t broker) const;
  bool waits_for_restart(const Partition& partition, const PartitionInfo& info, Attempt& attempt);
  bool yields_to_committed(Partition& partition, const RecoveringLeader& leader, const ReportsByBroker& reports,
                           Attempt& attempt);
  bool waits_for_remote(Partition& partition, Attempt& attempt);
  void copy_from(Partition& partition, int32_t source);

  BrokerShard& here_;
  CopyQueries& queries_;
  CopyAcceptor& acceptor_;
  FollowerShard& followers_;
  IsrShard& isr_;
  std::map<ReplicaKey, Attempt> attempts_;
  ReplicaSweep sweep_;
  std::optional<uint64_t> first_unfenced_ns_;
  bool has_new_leaders_ = false;
  RepeatedNotice waiting_;
  RepeatedNotice copying_;
  RepeatedNotice withdrawn_;
  Timer timer_ = Timer::bind<&LeaderRecovery::check>(this);
  DeferredWork rest_ = DeferredWork::bind<&LeaderRecovery::check>(this);
};

}  // namespace pelton::broker
