// DelayedShareFetch acquires records for one ShareFetch request, and waits if there are none.
//
// Acquisition cannot be repeated or trimmed, so only one shard at a time spends the request's record and byte limits.
// The fetch first visits the owning shards one after another. If that yields nothing, every shard queues the fetch at
// its share partitions. The first shard with records claims the fetch and acquires. The origin shard claims it at the
// timeout. The origin shard then removes the fetch from the other queues.
//
// It is state of its request. It starts and finishes on the origin shard.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "broker/core/common/waits.h"
#include "broker/core/request/request.h"
#include "broker/data/share/share_partition.h"
#include "broker/data/share/share_shard.h"

namespace pelton::broker::share {

class ShareFetchPart;

// One partition of a fetch. Its owning shard uses it until the fetch has finished.
struct ShareSlot final : ShareWaiter {
  void wake() override;

  PartitionId id;
  ShardId shard = kNoShard;  // With kNoShard, the origin shard has set the error.
  bool is_new = false;       // The session fetches from the partition for the first time.
  bool announced = false;    // The share partition has been notified of that.
  bool loaded = false;
  proto::ErrorCode error = proto::ErrorCode::kNone;
  storage::FileSlice slice;
  std::vector<AcquiredRange> acquired;
  int64_t records = 0;
  ShareFetchPart* part = nullptr;
  ShareSlot* next = nullptr;
};

class DelayedShareFetch {
 public:
  struct Limits {
    std::string_view group_id;
    AcquireRequest acquire;
    int32_t max_wait_ms = 0;
    int32_t min_bytes = 0;
    int32_t max_bytes = 0;
    bool behind_others = false;  // Earlier responses of the connection have not been sent.
  };
  using Done = void (*)(BrokerShard& home, Request& request);

  DelayedShareFetch(ShareShard& home, Request& request, const Limits& limits, Done done);

  // The slot at `first`, modulo their number, gets the first share of the limits. `done` may run inside the call.
  void start(std::span<ShareSlot> slots, size_t first);

 private:
  friend class ShareFetchPart;
  enum class Stage : uint8_t { kFirstVisit, kWaiting, kCollecting, kLastVisit };

  // The shard that spends the limits calls these.
  [[nodiscard]] bool has_room() const;
  void visit(Shard& at, ShareFetchPart* part);
  void return_home(Shard& at);

  // These run on the origin shard.
  void on_returned(Shard& home);
  void start_waiting();
  void on_timeout();
  void end_wait();
  void collect();
  void on_collected();
  void finish();

  ShareShard& home_;
  Request& request_;
  const Limits limits_;
  Done done_;
  ShareFetchPart* parts_ = nullptr;
  uint64_t min_bytes_ = 1;  // It applies to each partition.

  std::atomic<bool> claimed_ = false;
  // These belong to the shard that spends the limits.
  ShareFetchPart* claimant_ = nullptr;
  int64_t records_ = 0;
  uint64_t bytes_ = 0;
  bool must_respond_ = false;
  Waits waits_;
  Wait wait_for_records_{WaitCause::kIntended};  // It names the object store if a partition needs that.

  Stage stage_ = Stage::kFirstVisit;
  bool wait_ended_ = false;
  bool timed_out_ = false;
  int collecting_ = 0;
  Timer timer_;
  Message returned_;
};

}  // namespace pelton::broker::share
