// FollowedPartition applies a leader's responses to one local replica, and lets that replica fetch again when the
// rules allow it (broker/replica/rules/follower_rules.h).
//
// A fetch offset acknowledges everything below it. The partition therefore offers itself to its fetcher only when its
// log has nothing left to write, to truncate or, on a synced topic, to make durable. Only a replica that is outside the
// ISR and below the leader's high watermark runs ahead of its disk.
//
// In a stream, the partition stays offered and takes further rows meanwhile. It then acknowledges whatever part of its
// log is stored, and limits the responses in flight (broker/replica/rules/pipeline_rules.h).
//
// FollowerShard owns it. It uses its Partition only while it has a fetcher, and must not be destroyed while
// waits_for_disk() is true.
//
// A failed write drops the batches behind it. The response in flight then no longer continues the log, so it is
// discarded. No truncation begins while batches are unwritten. LastFetchedEpoch is the epoch of the last batch, so an
// epoch in which the broker led without writing causes no extra round.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string_view>
#include <vector>

#include "broker/replica/follower/catch_up_backlog.h"
#include "broker/replica/follower/fetch_admission.h"
#include "broker/replica/follower/follower_session.h"
#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/follower/held_responses.h"
#include "broker/replica/follower/missed_deletions.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/rules/follower_rules.h"
#include "broker/replica/rules/pipeline_rules.h"
#include "storage/log/read/cold_read.h"

namespace pelton::broker {

class FollowedPartition final : public SessionMember, public ListHook<Fetcher> {
 public:
  struct Role {
    int32_t leader_epoch = -1;
    bool throttled = false;
    bool in_isr = true;
    bool awaited = true;  // The replica is in the ISR, or writes wait for it to join.
    ThrottlePriority priority = ThrottlePriority::kExisting;
    FollowerMode mode = FollowerMode::kFetching;
  };

  FollowedPartition(FollowerShard& shard, Partition& partition);

  void follow(Fetcher& fetcher, const Role& role);
  void unfollow();
  // Stops or resumes the fetches as the replica's FetchFence and Trust require.
  void apply_stop();
  [[nodiscard]] Fetcher* fetcher() const { return fetcher_; }

  // The fetcher calls these functions.
  void describe(proto::FetchRequest::FetchPartition& row) const override;
  // `streamed` says whether the row follows another one without a new position between them.
  void on_fetched(const proto::FetchResponse::PartitionData& row, const std::shared_ptr<HeldResponse>& response,
                  bool streamed);
  // Discards the rows in flight, and names the log's end again when all of it is stored.
  void end_stream();
  // These two take the results of ListOffsets. The first returns whether the start is needed.
  bool on_leader_end(int64_t offset);
  void on_leader_start(int64_t offset);
  void on_epoch_end(int64_t offset);
  // The object store has the leader's record at `offset`, whose epoch is at most `max_epoch`.
  void on_remote_offset(int64_t offset, int32_t max_epoch);
  void back_off(proto::ErrorCode error);
  // Leaves the session until the time has passed.
  void pause(uint64_t delay_ns);

  [[nodiscard]] std::string_view topic() const { return partition_.id().topic; }
  [[nodiscard]] int32_t leader_epoch() const { return role_.leader_epoch; }
  // Returns whether the follower throttle may hold this replica back.
  [[nodiscard]] bool obeys_throttle() const;
  [[nodiscard]] ThrottlePriority priority() const { return role_.priority; }
  [[nodiscard]] int64_t lag() const;
  [[nodiscard]] bool failing() const;
  [[nodiscard]] bool warming() const { return warming_; }
  [[nodiscard]] bool waits_for_disk() const { return warming_ || waiter_.is_linked() || has_unwritten(); }

 private:
  [[nodiscard]] bool has_unwritten() const { return !unwritten_.empty(); }
  [[nodiscard]] ReplicaCondition& condition() const;
  void advance();
  [[nodiscard]] FollowerLog log_facts() const;
  bool wait_for_disk();
  [[nodiscard]] FetchAdmission::Demand demand() const;
  bool is_admitted();
  void wait_for_writeback();
  void wait_for_sync(int64_t offset);
  void offer_when_stored();
  void acknowledge();
  [[nodiscard]] bool is_sparing() const;
  void offer(int64_t stored_end);
  void continue_stream(bool ends_in_gap);
  void on_written_back();
  void end_catch_up();
  void note_idle_fetches();
  void stand_by();
  [[nodiscard]] bool is_current() const;
  [[nodiscard]] bool may_replace_log() const { return is_current() && !has_unwritten(); }
  void on_diverged(const proto::FetchResponse::EpochEndOffset& leader);
  void on_moved_to_remote();
  void rebuild(storage::RemotePrefix prefix);
  Bytes clip_gap_marker(Bytes records);
  bool resolve_overlap(Bytes records);
  void append();
  void on_warmed();
  void wait_written();
  void on_written(UnwrittenRow& row, proto::ErrorCode error);
  void on_stored(proto::ErrorCode error);
  void release_response();
  void cut(int64_t offset, bool restart, std::string_view reason);

  FollowerShard& shard_;
  Partition& partition_;
  Fetcher* fetcher_ = nullptr;
  Role role_;
  int64_t leader_high_watermark_ = -1;
  // An unverified copy has to reach this offset. It is the leader's end before the first fetch, or -1 if unknown.
  int64_t required_end_ = -1;
  // These describe the log when it was last offered.
  int64_t offered_end_ = -1;
  int32_t offered_epoch_ = -1;
  int64_t offered_ms_ = 0;
  // The leader's log starts at this offset, inside the batch at which the empty local log has restarted.
  int64_t min_fetch_offset_ = 0;
  int64_t last_cut_offset_ = -1;  // It is reset for each leader epoch.
  int64_t backoff_ms_ = 0;
  uint64_t failing_since_ns_ = 0;
  bool failure_logged_ = false;
  bool stopped_ = false;  // A refill or the incomplete id has stopped the fetches.
  bool warming_ = false;

  std::shared_ptr<HeldResponse> response_;
  int64_t leader_idle_offset_ = 0;  // The leader has sent it with `records_`.
  Bytes records_;                   // They lie in `response_` or `clipped_marker_`, and have not been appended yet.
  std::vector<uint8_t> clipped_marker_;
  std::list<UnwrittenRow> unwritten_;
  // These belong to the stream, which begins anew with each position.
  StreamGrant grant_;
  int64_t stream_responses_ = 0;
  int64_t leader_next_offset_ = -1;  // The leader continues here after the last row.
  bool owes_row_ = false;            // The log start or the high watermark may have changed since the last grant.
  CommitWaiter waiter_;
  CommitWaiter writeback_waiter_;  // While it is linked, `retry_` runs too.
  CatchUpBacklog backlog_;
  FetchAdmission admission_{[this] { advance(); }};
  Timer retry_ = Timer::bind<&FollowedPartition::advance>(this);
  std::unique_ptr<storage::ColdRead> cold_;
  MissedDeletions missed_deletions_;
  uint32_t rebuild_attempts_ = 0;         // It is reset by a fetch that succeeds.
  bool rebuild_missed_object_ = false;    // One of those attempts has not found its object.
  std::shared_ptr<bool> rebuild_wanted_;  // A download holds it weakly.
};

}  // namespace pelton::broker
