// FollowedPartition is the state machine of one replica that follows a leader. broker/replica/rules/follow_state.h has
// the states, and what the replica may acknowledge in each.
//
// Every event ends in advance(), which applies the rules to the present facts and may be called at any time.
//
// FollowerShard owns the object. It uses its Partition only while it has a fetcher, and must not be destroyed while its
// writer() is busy.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/replica/follower/catch_up_backlog.h"
#include "broker/replica/follower/fetch_admission.h"
#include "broker/replica/follower/follower_session.h"
#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/follower/missed_deletions.h"
#include "broker/replica/follower/remote_rebuild.h"
#include "broker/replica/follower/row_writer.h"
#include "broker/replica/follower/truncation.h"
#include "broker/replica/rules/follower_rules.h"
#include "broker/replica/rules/unreached_ends.h"

namespace pelton::broker {

class FollowedPartition final : public SessionMember, public ListHook<Fetcher> {
 public:
  struct Role {
    int32_t leader = -1;  // For a leader that recovers, it is the source of the records.
    int32_t leader_epoch = -1;
    bool throttled = false;
    bool in_isr = true;
    bool awaited = true;  // The replica is in the ISR, or writes wait for it to join.
    ThrottlePriority priority = ThrottlePriority::kExisting;
    FollowerMode mode = FollowerMode::kFetching;
  };

  FollowedPartition(FollowerShard& shard, Partition& partition);

  void follow(const Role& role);
  void unfollow();
  void advance();
  [[nodiscard]] Fetcher* fetcher() const { return fetcher_; }

  // The fetcher calls these functions.
  void describe(proto::FetchRequest::FetchPartition& row) const override;
  void on_fetched(const proto::FetchResponse::PartitionData& row, const ResponseRef& response);
  void on_offset(OffsetQuery query, const LeaderOffset& result);
  void on_released();
  // Discards the rows in flight, and probes again.
  void restart();
  void pause(uint64_t delay_ns);

  // The writer calls these two.
  void on_warmed(const LeaderRow& row);
  void on_written(proto::ErrorCode error);

  [[nodiscard]] std::string_view topic() const { return partition_.id().topic; }
  [[nodiscard]] int32_t leader_epoch() const { return role_.leader_epoch; }
  // Returns whether the follower throttle may hold this replica back.
  [[nodiscard]] bool obeys_throttle() const { return role_.throttled && (leader_.high_watermark < 0 || lag() > 0); }
  [[nodiscard]] ThrottlePriority priority() const { return role_.priority; }
  [[nodiscard]] int64_t lag() const;
  [[nodiscard]] bool failing() const;
  [[nodiscard]] const RowWriter& writer() const { return writer_; }

 private:
  // What is known about the leader. It is forgotten in unfollow().
  struct Leader {
    bool has_responded = false;
    int64_t high_watermark = -1;
    int64_t required_end = -1;              // See CatchUpFacts.
    int64_t min_fetch_offset = 0;           // See Truncation::Cut.
    int64_t known_log_start = -1;           // The leader has got this log start from the paused copy.
    int64_t lag_bytes = 0;                  // The fetcher has so much in its sum.
    FetchLane target = FetchLane::kSynced;  // A move leads there.
    int rejoins = 0;                        // See LaneFacts.
    int64_t backoff_ms = 0;
    uint64_t failing_since_ns = 0;
    bool failure_logged = false;
  };
  // It begins anew with each probe.
  struct Stream {
    int64_t end = -1;  // The next row has to continue the log here.
    // LastFetchedEpoch is the epoch of the last batch, so an epoch in which the broker led without writing causes no
    // extra round.
    int32_t epoch = -1;
    StreamGrant grant;
    bool is_sample = false;  // The probe asks for few bytes, because the lag is unknown or the disk is nearly full.
    bool is_paused = false;  // The copy has no room, so the request only exchanges log starts with the leader.
    bool owes_row = false;   // The log start or the high watermark may have changed since the last grant.
    int32_t max_bytes = 0;
    int64_t log_start = -1;  // The log started here when the probe was offered.
    int64_t responses = 0;
    int64_t offered_ms = 0;
  };

  [[nodiscard]] ReplicaCondition& condition() const;
  [[nodiscard]] FollowerLog log_facts() const;
  [[nodiscard]] FetchAdmission::Demand demand() const;
  [[nodiscard]] int64_t room() const;
  [[nodiscard]] GrantStep apply_grant_rule(bool admitted) const;
  [[nodiscard]] bool is_current() const;
  [[nodiscard]] bool has_hung_disk() const;

  // These change the state.
  void enter(FollowState state);
  FetchLane wanted_lane();
  int64_t count_lag(int64_t bytes);
  void join(FetchLane lane);
  void withdraw(FollowState state);
  void query(OffsetQuery query);
  void back_off(proto::ErrorCode error);
  void end_catch_up();
  void note_idle_fetches();

  // These lead to the next request.
  void acknowledge();
  bool is_admitted();
  void offer();
  bool fit_into_room();
  void await_disk(DiskWait wait);
  void end_wait();
  void on_timer();

  // These apply a response.
  void take_records(const proto::FetchResponse::PartitionData& row, Bytes records, const ResponseRef& response,
                    bool streamed);
  void append(const LeaderRow& row);
  void end_row(int64_t next_offset, bool ends_in_gap);
  void on_stored(proto::ErrorCode error);
  void cut(const Truncation::Cut& cut);
  void rebuild(std::optional<storage::RemotePrefix> prefix);
  void await_truncation(const Truncation::Cut& cut);

  FollowerShard& shard_;
  Partition& partition_;
  Fetcher* fetcher_ = nullptr;
  FetchLane lane_ = FetchLane::kSynced;  // It outlasts a reload, so that the replica leaves this connection in order.
  Role role_;
  Leader leader_;
  Stream stream_;
  // A copy mirrors the leader's rule for a follower that keeps up. That outlasts a leader epoch on Apache Kafka.
  UnreachedEnds high_watermarks_;
  std::optional<uint64_t> caught_up_ns_;
  RowWriter writer_{shard_, partition_, *this};
  Truncation truncation_{shard_, partition_};
  RemoteRebuild rebuild_{shard_, partition_};
  MissedDeletions missed_deletions_;
  CatchUpBacklog backlog_;
  FetchAdmission admission_{[this] { advance(); }};
  CommitWaiter disk_waiter_;
  Timer timer_ = Timer::bind<&FollowedPartition::on_timer>(this);
};

}  // namespace pelton::broker
