// DownloadWaits hands out the waits of one shard's remote reads, ends them, and reports the outcomes of downloads.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/remote/remote_tier.h"
#include "broker/replica/remote_cache/remote_wait.h"
#include "reactor/core/work_budget.h"
#include "storage/object/object_store.h"
#include "storage/remote/remote_segment.h"

namespace pelton::broker {

// A cache entry for a part of a remote segment.
struct Download : ListHook<Download> {
  enum class State : uint8_t { kQueued, kLoading, kReady, kFailed };

  Download(const Partition& replica, storage::RemoteSegment its_segment)
      : partition{replica.id().topic, replica.topic_id(), replica.id().partition}, segment(std::move(its_segment)) {}

  [[nodiscard]] ReplicaKey replica() const { return {partition.topic_id, partition.index}; }

  storage::RemotePartition partition;
  storage::RemoteSegment segment;
  State state = State::kQueued;
  uint64_t used_ns = 0;
  uint64_t retry_ns = 0;                  // A failed download is not repeated before this time.
  std::shared_ptr<RemoteWaitState> wait;  // It is null unless a reader has missed the entry and it is not ready yet.
};

class DownloadWaits {
 public:
  static constexpr uint64_t kRetryNs = 100'000'000;

  DownloadWaits(BrokerShard& here, RemoteTier& tier) : here_(here), tier_(tier) {}

  // The download must not be ready.
  std::unexpected<RemoteWait> wait_for(Download& download);
  // Returns a wait that ends after at most the delay.
  std::unexpected<RemoteWait> pause(const Partition& partition, proto::ErrorCode error = proto::ErrorCode::kNone,
                                    uint64_t delay_ns = kRetryNs);
  // Ends the partition's pause without an error early, but not inside the call.
  void end_pause_soon(ReplicaKey key);
  // Returns the wait for an offset that no known segment holds. It raises an alert unless the metadata may be behind.
  std::unexpected<RemoteWait> missing_segment(const Partition& partition, int64_t offset);
  // Sets the state of the download and ends its wait. Readers may run inside the call.
  void finish(Download& download, const storage::StoreResult<void>& outcome);

 private:
  using Pauses = std::map<std::pair<ReplicaKey, proto::ErrorCode>, std::shared_ptr<RemoteWaitState>>;

  std::unexpected<RemoteWait> pause(ReplicaKey key, proto::ErrorCode error, uint64_t delay_ns);
  void on_failure(const Download& download, const storage::StoreError& error);
  void report(ReplicaKey key, Uuid segment_id, const storage::StoreError& error, bool lost);
  // Returns whether this broker leads, and knows the deletions of earlier leader epochs.
  [[nodiscard]] bool is_informed_leader(ReplicaKey key) const;
  void end(ReplicaKey key, RemoteWaitState& wait);
  void end_pauses();
  void end_expired();

  BrokerShard& here_;
  RemoteTier& tier_;
  std::set<ReplicaKey> suspected_;  // An object of each is absent, and the replay may still explain that.
  Pauses pauses_;
  Pauses expired_;  // They end in steps, during which their readers may pause again.
  Timer timer_ = Timer::bind<&DownloadWaits::end_pauses>(this);
  DeferredWork ending_ = DeferredWork::bind<&DownloadWaits::end_expired>(this);
};

}  // namespace pelton::broker
