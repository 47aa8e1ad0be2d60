// DelayedFetch: one fetch over the partitions it names, answered at once or when there is enough.
//
// Home shard: the connection's. Partitions of each owning shard form a part, which works on that shard:
// it reads (offset -> file slice), waits on its partitions' high watermarks, and reads again when enough
// has come. Only slices and numbers cross shards, never data.
//
// A part that is alone decides everything on its shard, its timer included: one message there and one back, however
// long the fetch waits. Of several, home decides, and its timer counts. A part tells home once for each command
// (serve, read, watch). Home may cut a watch short (collect): the part
// then always acknowledges, and reads first if it had not finished by itself; so that the message objects
// are free again before the request ends. Exactly one answer: `done` runs once, on the home shard.
//
// Lifetime: state of its request. Slices keep their segments until the request ends, after the send.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/sharded.h"
#include "broker/data/fetch/fetch_wait.h"
#include "broker/data/fetch/shelved_fetch.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/remote_cache/remote_wait.h"
#include "proto/messages/error_code.h"
#include "reactor/core/shard_index.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/net/send_queue.h"
#include "storage/file/file_slice.h"
#include "storage/format/transaction_index.h"

namespace pelton::broker {

class FetchPart;
class FetchSessions;
class IsrShard;
class RemoteReader;
class SessionWatches;
class ShardWatches;

// What a FetchPart uses on the shard that owns its partitions.
struct FetchShard {
  FetchSessions& sessions;
  IsrShard& isr;
  const SendOptions& send_options;
  RemoteReader* remote = nullptr;  // It is null without tiered storage.
};

// One partition of a fetch: asked, read, waited for.
struct FetchSlot {
  // The effect of leader.replication.throttled.rate on a follower's read.
  enum class Throttle : uint8_t {
    kNone,
    kCounted,  // The follower is exempt, so its bytes only count against the rate.
    kLimited,  // The response holds about one second of the rate.
    kPaused,   // The follower gets no records.
  };

  // Returns whether the last read has found a reason to respond without waiting for records.
  bool is_urgent() const {
    return error != proto::ErrorCode::kNone || diverging.leader_epoch >= 0 || preferred_replica >= 0 || has_news;
  }

  // asked
  std::string_view topic;
  Uuid topic_id;              // of the catalog; zero = unknown topic
  int32_t index = 0;
  int32_t max_bytes = 0;
  int64_t fetch_offset = 0;
  int32_t current_leader_epoch = -1;
  int32_t last_fetched_epoch = -1;
  int64_t follower_log_start = -1;
  int64_t follower_high_watermark = INT64_MAX;
  ShardId shard = kNoShard;   // kNoShard: `error` is the answer
  uint32_t member = 0;        // The partition's index in its session's watches, if the session has any.
  // what its session was told last
  int64_t told_high_watermark = -1;
  int64_t told_log_start_offset = -1;
  // answered
  proto::ErrorCode error = proto::ErrorCode::kNone;
  int64_t high_watermark = -1;
  int64_t last_stable_offset = -1;
  int64_t log_start_offset = -1;
  int64_t idle_offset = 0;      // The log's idle offset, if a follower fetches from below it.
  storage::FileSlice slice;
  std::vector<storage::AbortedTransaction> aborted;  // for readers of committed records
  RemoteWait remote_wait;       // It is set if the last read could not get its records from the object store.
  storage::EpochEnd diverging;  // leader_epoch >= 0: the client's log has diverged
  bool has_news = false;        // It has remote records, or see has_news_for_follower().
  Throttle throttle = Throttle::kNone;
  bool caught_up = false;       // The last read found no unread data and linked the standing watch.
  int32_t preferred_replica = -1;
  uint32_t send_bytes = 0;      // of the slice, after the request's limit
  uint64_t records = 0;         // The offsets that the slice covers, or 0 if PartialReads counts them later.
  storage::LogPosition start;   // of the first unread batch, as the last read found it

 private:
  friend class FetchPart;
  friend class ShardWatches;
  FetchPart* part = nullptr;
  FetchSlot* next = nullptr;
  PartitionWatch watch;
  uint64_t available = 0;       // bytes between start and the limit
};

class DelayedFetch {
 public:
  using Done = void (*)(BrokerShard& home, Request& request, DelayedFetch& fetch);

  struct Limits {
    int32_t max_wait_ms = 0;
    int32_t min_bytes = 0;
    int32_t max_bytes = 0;
    ReadsTo reads_to = ReadsTo::kHighWatermark;
    // Answers before it have not been read by the client: this one need not bring it on.
    bool behind_others = false;
    uint64_t reader = 0;  // See PartialReads::Read.
    bool leader_only = false;
    int32_t follower = -1;  // The id of the broker that fetches.
    int64_t follower_epoch = -1;
    std::string_view rack;  // It is empty unless a consumer may be sent to a follower in this rack.
  };

  DelayedFetch(BrokerShard& home, const Sharded<const FetchShard>& shards, Request& request, Done done);

  // Gives a slot to the part on its shard. Call it for each slot in order, before start().
  void add(FetchSlot& slot);
  // Reads, waits if it must, and calls `done`. `slots` are in the order in which they share max_bytes.
  // With `watches`, the fetch also covers the session's idle partitions, and slots() gains those that have changed.
  void start(const Limits& limits, std::span<FetchSlot*> slots, SessionWatches* watches);
  // Returns the bytes of the slot's slice that the response carries, if the slots before it carry `sent` bytes.
  uint32_t share_of(const FetchSlot& slot, uint64_t sent) const;

  // Gives up a wait for a single partition of this shard, and says what is waited for. nullopt: it does not wait so.
  std::optional<ShelvedFetch::Wait> take_wait();

  std::span<FetchSlot*> slots() const { return slots_; }
  const Limits& limits() const { return limits_; }
  Request& request() const { return request_; }

 private:
  friend class FetchPart;

  bool alone() const { return part_count_ == 1; }
  // As in Apache Kafka, remote.fetch.max.wait.ms replaces the client's wait while a partition waits for the store.
  uint64_t wait_ns(const BrokerShard& here, bool remote) const {
    return static_cast<uint64_t>(remote ? here.config.remote.fetch_max_wait_ms : limits_.max_wait_ms) * 1'000'000;
  }
  bool waits_for_store() const;
  // What ends the wait.
  uint64_t enough_bytes() const { return static_cast<uint64_t>(std::max(limits_.min_bytes, 1)); }

  FetchPart& part_on(ShardId shard);
  void add_watches();
  void reported();             // a part has told home; when all have: decide
  void decide();
  bool satisfied();
  void watch();
  void collect();
  void expire();
  // Returns the bytes that a response would carry now, but stops counting at `enough`.
  uint64_t sendable_bytes(uint64_t enough) const;
  void finish();

  BrokerShard& home_;
  const Sharded<const FetchShard>& shards_;
  Request& request_;
  Limits limits_;
  Done done_;
  std::span<FetchSlot*> slots_;
  SessionWatches* watches_ = nullptr;
  FetchPart* parts_ = nullptr;
  ShardIndex<FetchPart> parts_by_shard_;
  int part_count_ = 0;
  int expected_ = 0;           // reports and acknowledgements that are still to come
  bool waited_ = false;        // time is over: answer with what there is
  bool watching_ = false;
  bool delayed_ = false;       // home counts it among those that wait; what there is has been measured
  bool commanding_ = false;    // parts on this shard report before the command's loop has ended
  Timer timer_;
};

}  // namespace pelton::broker
