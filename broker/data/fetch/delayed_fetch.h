// DelayedFetch reads the partitions of one fetch, waits if they have too little, and reads them again.
//
// It runs and waits on the shard of the connection. It watches each partition through a subscription, and reads its
// own shard's from their logs. Another shard gets a FetchPart only for the slots that no subscription can serve. Only
// slices and numbers cross shards, never records. Each pass over the slots runs in steps of the WorkBudget. If slots
// need the disk, the parts return for those that ResponseShares gives a share.
//
// A fetch of many partitions also updates its session and builds its response in steps. No other connection can resume
// the session while it is being updated or copied, and a fetch whose session another fetch still uses does both in one
// step. A new check of the reader belongs in PartitionRead, and a new wait condition in progress_of.
//
// It is state of its request, and `done` runs exactly once. Slices pin their segments until the response is sent.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/sharded.h"
#include "broker/data/fetch/fetch_slot.h"
#include "broker/data/fetch/response_shares.h"
#include "broker/data/fetch/shelved_fetch.h"
#include "reactor/core/shard_index.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

class FetchPart;
class SessionWatches;

class DelayedFetch {
 public:
  using Done = void (*)(BrokerShard& home, Request& request, DelayedFetch& fetch);

  DelayedFetch(BrokerShard& home, const Sharded<const FetchShard>& shards, Request& request, Done done);

  // Reads, waits if it must, and calls `done`. `slots` are in the order in which they share max_bytes.
  // With `watches`, the fetch also covers the session's idle partitions, and slots() gains those that have changed.
  void start(const FetchLimits& limits, std::span<FetchSlot*> slots, SessionWatches* watches);

  // Gives up a wait for a single partition, and says what is waited for. nullopt: it does not wait so.
  std::optional<ShelvedFetch::Wait> take_wait();

  std::span<FetchSlot*> slots() const { return slots_; }
  const FetchLimits& limits() const { return limits_; }
  bool has_waited() const { return has_waited_; }
  Request& request() const { return request_; }

 private:
  friend class FetchPart;
  enum class Stage : uint8_t { kReading, kLinking, kWaiting };
  using Step = void (DelayedFetch::*)();

  // What the last read has found.
  struct Findings {
    uint64_t sendable_bytes = 0;
    bool urgent = false;
    const FetchSlot* awaits_store = nullptr;  // It is the last slot with a remote wait.
  };

  bool is_remote(const FetchSlot& slot) const { return slot.shard != home_.shard.id(); }
  FetchSubscriptions& subscriptions() const { return shards_[home_.shard.id()].subscriptions; }
  uint64_t enough_bytes() const { return static_cast<uint64_t>(std::max(limits_.min_bytes, 1)); }
  // Only the first read shows a follower's progress, which may be outdated after a wait.
  bool is_first_read() const { return !has_waited_; }
  void defer(Step step);
  void run_deferred();

  // These steps make one read.
  void read();
  void distribute();
  bool needs_owner(FetchSlot& slot);
  FetchPart& part_of(const FetchSlot& slot);
  void read_parts();
  void on_part_read();
  void hand_out();
  void gather();
  bool satisfied() const;

  // These make one wait.
  void wait();
  void link_more();
  FetchSlot* add_changed();
  static FetchWait wait_of(const FetchSlot& slot);
  void measure_and_watch(FetchSlot& slot);
  void unwatch(FetchSlot& slot);
  static void on_moved(PartitionWatch& told);
  void on_changed();
  void on_timeout();
  void end_wait();
  bool must_wake() const { return wakes_ || expired_ || available_ >= enough_bytes(); }
  void wake();
  void stop_waiting();

  void finish();

  BrokerShard& home_;
  const Sharded<const FetchShard>& shards_;
  Request& request_;
  FetchLimits limits_;
  Done done_;
  std::span<FetchSlot*> slots_;
  SessionWatches* watches_ = nullptr;
  size_t position_ = 0;  // It is the next slot of the running pass.
  FetchPart* parts_ = nullptr;
  ShardIndex<FetchPart> parts_by_shard_;
  uint32_t unread_parts_ = 0;
  std::optional<ShardId> only_shard_;  // It is kNoShard once slots of two shards have been seen.
  ResponseShares shares_;
  uint64_t overdue_ns_ = 0;  // From this time on, a response that has a batch waits for no further load.
  Findings found_;
  Stage stage_ = Stage::kReading;
  bool needs_disk_ = false;  // This read has met a slot that is not cached.
  bool has_waited_ = false;
  bool expired_ = false;           // The time is over, or the client wants its response now.
  bool wakes_ = false;             // A partition needs a response, whatever the number of bytes.
  bool store_progressed_ = false;  // A remote wait has ended.
  uint64_t available_ = 0;         // It sums the bytes of the slots, each up to its own limit, as Apache Kafka does.
  uint64_t wait_began_ns_ = 0;
  PartitionWatch waiter_;  // It is told when idle partitions of the session change, and at the timeout.
  Timer timer_ = Timer::bind<&DelayedFetch::on_timeout>(this);
  TurnEnd read_after_appends_ = TurnEnd::bind<&DelayedFetch::read>(this, kPhaseAnswer);
  Step next_step_ = nullptr;
  DeferredWork deferred_ = DeferredWork::bind<&DelayedFetch::run_deferred>(this);
};

}  // namespace pelton::broker
