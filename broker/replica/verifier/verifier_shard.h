// VerifierShard runs the steps of verifications on the partitions of one shard, and reports their findings to those
// partitions. It also queues the suspects, which are the places that other work has reason to distrust.
//
// LogVerifier owns it. Without a suspect it has no timer.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/lifetime.h"
#include "broker/replica/isr/replication_throttle.h"
#include "broker/replica/partition/replica_listener.h"
#include "storage/file/paced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/log/repair/log_verification.h"

namespace pelton::broker {

class VerifierShard final : private ReplicaListener {
 public:
  using Plan = storage::LogVerification::Plan;

  // All shards use the same object.
  struct Shared {
    ThrottleClock suspect_clock;
    std::atomic<uint64_t> suspect_bytes{0};
    // It is called on kCatalogShard.
    std::function<void(const storage::LogDir&, const storage::OffsetCheckpointEntry&)> remember_finding;
  };

  // A step counts as at least this size against a rate, because it opens a file and wakes a thread.
  static constexpr uint64_t kMinStepCost = uint64_t{128} << 10;
  // This pause follows Plan::kWait.
  static constexpr uint64_t kWaitNs = 200'000'000;

  VerifierShard(BrokerShard& here, Shared& shared);

  // `done` gets kRun after a step. It gets another result inside the call, and kDone if the log is not in `directory`.
  // The step reads through `paced` unless that is null.
  void step(ReplicaKey key, const storage::LogDir& directory,
            const std::shared_ptr<storage::LogVerification>& verification, std::shared_ptr<storage::PacedFiles> paced,
            std::move_only_function<void(Plan)> done);

 private:
  struct Suspect {
    ReplicaKey key;
    const storage::LogDir* directory = nullptr;
    Suspicion cause;  // Its `bytes` count down.
    std::shared_ptr<storage::LogVerification> verification;
    bool running = false;
    uint64_t due_ns = 0;
  };

  void on_suspected(Partition& partition, const Suspicion& cause) override;
  void on_damaged(Partition& partition, int64_t offset) override;
  void schedule();
  void check_suspects();
  void on_suspect_step(std::list<Suspect>::iterator suspect, Plan plan);
  void report(Partition& partition, storage::LogVerification& verification);

  BrokerShard& here_;
  Shared& shared_;
  std::list<Suspect> suspects_;  // The weights descend. At most one of each log directory is running.
  Timer timer_ = Timer::bind<&VerifierShard::check_suspects>(this);
  RepeatedNotice skipped_;
  Lifetime lifetime_;
};

}  // namespace pelton::broker
