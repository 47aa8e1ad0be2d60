// The inputs and the results of reading the partitions of one fetch.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/core/request/request.h"
#include "broker/data/fetch/fetch_position.h"
#include "broker/data/fetch/fetch_subscription.h"
#include "broker/data/fetch/fetch_wait.h"
#include "broker/replica/partition/watch_turns.h"
#include "broker/replica/remote_cache/remote_wait.h"
#include "proto/messages/error_code.h"
#include "reactor/net/send_queue.h"
#include "storage/file/file_slice.h"
#include "storage/format/transaction_index.h"

namespace pelton::broker {

class FetchSessions;
class IsrShard;
class RemoteReader;

// What fetches use on one shard.
struct FetchShard {
  FetchSessions& sessions;
  FetchSubscriptions& subscriptions;
  IsrShard& isr;
  const SendOptions& send_options;
  RemoteReader* remote = nullptr;  // It is null without tiered storage.
};

struct FetchLimits {
  // The other readers are followers, recovering leaders and repairs.
  bool is_consumer() const { return follower < 0 && reads_to != ReadsTo::kLogEnd; }

  int32_t max_wait_ms = 0;
  int32_t min_bytes = 0;
  int32_t max_bytes = 0;
  ReadsTo reads_to = ReadsTo::kHighWatermark;
  // Answers before it have not been read by the client: this one need not bring it on.
  bool behind_others = false;
  bool leader_only = false;
  bool only_acknowledges = false;      // The partitions take note of the follower's offsets, and are not read.
  uint64_t postponed_ns = UINT64_MAX;  // A pipelined fetch has arrived at this time, and had to wait for its turn.
  uint64_t reader = 0;                 // See PartialReads::Read.
  int32_t follower = -1;               // The id of the broker that fetches.
  int64_t follower_epoch = -1;
  std::string_view rack;  // It is empty unless a consumer may be sent to a follower in this rack.
  std::string_view listener;
};

// What one read of a partition has found. The next read starts with an empty one.
struct ReadResult {
  enum class Throttle : uint8_t {
    kNone,
    kCounted,  // The follower is exempt from leader.replication.throttled.rate, so its bytes only count against it.
    kLimited,  // The response holds about one second of that rate.
    kHeld,     // The rate, the stream's limit or a repair allows no records, and new ones do not end the wait.
  };

  // Returns whether the read has found a reason to respond without waiting for records.
  bool is_urgent() const {
    return error != proto::ErrorCode::kNone || diverging.leader_epoch >= 0 || preferred_replica >= 0 || has_news;
  }

  proto::ErrorCode error = proto::ErrorCode::kNone;
  Throttle throttle = Throttle::kNone;
  bool has_news = false;    // It has remote records, or see has_news_for_follower().
  bool has_unread = false;  // The offset is below the reader's limit, even if the slice is empty.
  int32_t preferred_replica = -1;
  // It is set if the records need the disk, and nothing has been loaded. It estimates their bytes in the response.
  std::optional<uint32_t> cold_bytes;
  int64_t high_watermark = -1;
  int64_t last_stable_offset = -1;
  int64_t log_start_offset = -1;
  int64_t idle_offset = 0;     // The log's idle offset, if a follower fetches from below it.
  storage::LogPosition start;  // The first unread batch lies here.
  storage::FileSlice slice;
  // The slice ends before this offset. It is -1 if that is unknown, and PartialReads then counts the records later.
  int64_t next_offset = -1;
  std::vector<storage::AbortedTransaction> aborted;  // for readers of committed records
  RemoteWait remote_wait;       // It is set if the read could not get its records from the object store.
  storage::EpochEnd diverging;  // leader_epoch >= 0: the client's log has diverged
};

// One partition of a fetch: asked, read, waited for. Its `topic_id` is the catalog's, and zero for an unknown topic.
struct FetchSlot : FetchPosition, ReadResult, private PartitionWatch {
  // The slot's topic then refers to `name`.
  void set_position(const FetchPosition& position, std::string_view name) {
    static_cast<FetchPosition&>(*this) = position;
    topic = name;
  }
  void clear_results() { static_cast<ReadResult&>(*this) = {}; }

  std::string_view topic;
  ShardId shard = kNoShard;  // kNoShard: `error` is the answer
  uint32_t send_bytes = 0;   // of the slice, after the request's limit
  // It is set once the slot may use the disk. The slots before it are expected to take this much of the response.
  std::optional<uint32_t> granted_after;
  SubscriptionRef<FetchSubscription> subscription;

 private:
  friend class DelayedFetch;
  friend class FetchPart;
  FetchSlot* next = nullptr;
  uint64_t version = 0;    // Older views of the subscription may predate the last read.
  uint64_t available = 0;  // bytes between start and the limit
};

// All negative values mean the same, and must not give a client a subscription each.
inline PartitionReader reader_of(const FetchSlot& slot, const FetchLimits& limits) {
  return {.topic_id = slot.topic_id,
          .index = slot.index,
          .current_leader_epoch = std::max(slot.current_leader_epoch, -1),
          .last_fetched_epoch = std::max(slot.last_fetched_epoch, -1),
          .follower = std::max(limits.follower, -1),
          .follower_epoch = limits.follower >= 0 ? limits.follower_epoch : -1,
          .reads_to = limits.reads_to,
          .leader_only = limits.leader_only};
}

}  // namespace pelton::broker
