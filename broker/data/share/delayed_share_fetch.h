// DelayedShareFetch acquires records for one ShareFetch request, and waits if there are none.
//
// Acquisition cannot be repeated or trimmed, so only one shard at a time spends the request's record and byte limits.
// The fetch first visits the owning shards one after another, except where a subscription says that there is nothing.
// If that yields nothing, it waits on the origin shard: in the queues of that shard's share partitions, and in those of
// its subscriptions. The first to wake it gets a visit.
//
// It is state of its request. It starts and finishes on the origin shard.
#pragma once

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
  bool wake() override;

  PartitionId id;
  ShardId shard = kNoShard;  // With kNoShard, the origin shard has set the error.
  bool is_new = false;       // The session fetches from the partition for the first time.
  bool announced = false;    // The share partition has been notified of that.
  bool loaded = false;
  bool due = false;  // The running visit covers the slot.
  proto::ErrorCode error = proto::ErrorCode::kNone;
  storage::FileSlice slice;
  std::vector<AcquiredRange> acquired;
  int64_t records = 0;
  SubscriptionRef<ShareSubscription> subscription;  // It may be set if another shard owns the partition.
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
  friend struct ShareSlot;
  enum class Stage : uint8_t { kVisiting, kWaiting, kLastVisit };

  // The shard that spends the limits calls these.
  [[nodiscard]] bool has_room() const;
  void visit(Shard& at, ShareFetchPart* part);
  void return_home(Shard& at);

  // These run on the origin shard.
  [[nodiscard]] bool is_remote(const ShareSlot& slot) const { return slot.shard != request_.home(); }
  [[nodiscard]] ShareSubscription::Key key_of(const ShareSlot& slot) const { return {limits_.group_id, slot.id}; }
  void choose_slots();
  void on_returned(Shard& home);
  void subscribe();
  void start_waiting();
  void stop_waiting();
  void on_woken(ShareSlot& slot);
  void on_timeout();
  void end_wait();
  void finish();

  ShareShard& home_;
  Request& request_;
  const Limits limits_;
  Done done_;
  std::span<ShareSlot> slots_;
  ShareFetchPart* parts_ = nullptr;
  uint64_t min_bytes_ = 1;  // It applies to each partition.

  // These belong to the shard that spends the limits.
  ShareFetchPart* woken_by_ = nullptr;  // The running visit covers only this part, if it is set.
  int64_t records_ = 0;
  uint64_t bytes_ = 0;
  bool must_respond_ = false;
  bool scanned_ = false;  // A share partition had records for the running visit, even if it could take none.
  Waits waits_;
  Wait wait_for_records_{WaitCause::kIntended};  // It names the object store if a partition needs that.

  Stage stage_ = Stage::kVisiting;
  bool wait_ended_ = false;
  bool timed_out_ = false;
  Timer timer_;
  Message returned_;
};

}  // namespace pelton::broker::share
