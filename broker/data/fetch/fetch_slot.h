// The inputs and the results of reading the partitions of one fetch.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/core/request/request.h"
#include "broker/data/fetch/fetch_stream.h"
#include "broker/data/fetch/fetch_subscription.h"
#include "broker/data/fetch/fetch_wait.h"
#include "broker/replica/partition/watch_turns.h"
#include "broker/replica/remote_cache/remote_wait.h"
#include "proto/messages/error_code.h"
#include "reactor/net/send_queue.h"
#include "storage/file/file_slice.h"
#include "storage/format/transaction_index.h"

namespace pelton::broker {

class DelayedFetch;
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
  bool only_acknowledges = false;  // The partitions take note of the follower's offsets, and are not read.
  uint64_t reader = 0;             // See PartialReads::Read.
  int32_t follower = -1;           // The id of the broker that fetches.
  int64_t follower_epoch = -1;
  std::string_view rack;  // It is empty unless a consumer may be sent to a follower in this rack.
  std::string_view listener;
};

// One partition of a fetch: asked, read, waited for.
struct FetchSlot {
  // The effect of leader.replication.throttled.rate on a follower's read.
  enum class Throttle : uint8_t {
    kNone,
    kCounted,  // The follower is exempt, so its bytes only count against the rate.
    kLimited,  // The response holds about one second of the rate.
    kPaused,   // The reader gets no records. This includes a full stream, and a consumer that waits for a repair.
  };

  // Returns whether the last read has found a reason to respond without waiting for records.
  bool is_urgent() const {
    return error != proto::ErrorCode::kNone || diverging.leader_epoch >= 0 || preferred_replica >= 0 || has_news;
  }

  // Returns the offset up to which the reader has the log. Records beyond it may be on their way to a follower.
  int64_t reader_end() const { return stream.active() ? stream.acknowledged() : fetch_offset; }

  // Removes what an earlier read has left, apart from the offsets.
  void clear_results() {
    slice = {};
    aborted.clear();
    remote_wait.reset();
    caught_up = has_unread = has_news = false;
    diverging = {};
    preferred_replica = -1;
    next_offset = -1;
  }

  // asked
  std::string_view topic;
  Uuid topic_id;  // of the catalog; zero = unknown topic
  int32_t index = 0;
  int32_t max_bytes = 0;
  int64_t fetch_offset = 0;
  int32_t current_leader_epoch = -1;
  int32_t last_fetched_epoch = -1;
  int64_t follower_log_start = -1;
  int64_t follower_high_watermark = INT64_MAX;
  FetchStream stream;
  ShardId shard = kNoShard;  // kNoShard: `error` is the answer
  uint32_t member = 0;       // The partition's index in its session's watches, if the session has any.
  // what its session was told last
  int64_t told_high_watermark = -1;
  int64_t told_log_start_offset = -1;
  // answered
  proto::ErrorCode error = proto::ErrorCode::kNone;
  int64_t high_watermark = -1;
  int64_t last_stable_offset = -1;
  int64_t log_start_offset = -1;
  int64_t idle_offset = 0;  // The log's idle offset, if a follower fetches from below it.
  storage::FileSlice slice;
  int64_t next_offset = -1;  // A stream continues here after the slice. It is -1 if that is unknown.
  std::vector<storage::AbortedTransaction> aborted;  // for readers of committed records
  RemoteWait remote_wait;       // It is set if the last read could not get its records from the object store.
  storage::EpochEnd diverging;  // leader_epoch >= 0: the client's log has diverged
  bool has_news = false;        // It has remote records, or see has_news_for_follower().
  Throttle throttle = Throttle::kNone;
  bool caught_up = false;   // The last read found no unread data and linked the standing watch.
  bool has_unread = false;  // The offset is below the reader's limit, even if the slice is empty.
  int32_t preferred_replica = -1;
  uint32_t send_bytes = 0;     // of the slice, after the request's limit
  uint64_t records = 0;        // The offsets that the slice covers, or 0 if PartialReads counts them later.
  storage::LogPosition start;  // of the first unread batch, as the last read found it
  // It may be set if another shard owns the partition. Views older than `version` may predate the last read.
  SubscriptionRef<FetchSubscription> subscription;
  uint64_t version = 0;

 private:
  friend class DelayedFetch;
  friend class FetchPart;
  DelayedFetch* fetch = nullptr;
  FetchSlot* next = nullptr;
  PartitionWatch watch;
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
