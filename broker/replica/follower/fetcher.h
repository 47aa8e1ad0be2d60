// Fetcher runs the fetch loop of one shard against one leader, on one connection and with one request in flight.
//
// A round is: fetch, write, one group sync, fetch. FollowerShard owns the fetcher and destroys it when it is empty().
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "broker/network/peer/peer.h"
#include "broker/replica/follower/followed_partition.h"
#include "broker/replica/follower/follower_session.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/offset_for_leader_epoch.h"
#include "reactor/core/loop.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class Fetcher {
 public:
  Fetcher(FollowerShard& shard, int32_t leader);

  void join();
  void leave(FollowedPartition& partition);
  [[nodiscard]] bool empty() const { return members_ == 0; }
  // Returns whether many requests in a row have failed.
  [[nodiscard]] bool failing() const;

  // The partition takes part in the fetches from the next request on.
  void offer(FollowedPartition& partition);
  void withdraw(FollowedPartition& partition);
  // Withdraws a partition that has applied the last response and only waits for its disk.
  void set_aside(FollowedPartition& partition);
  // Call it when FollowedPartition::obeys_throttle() may have changed.
  void update_throttle(FollowedPartition& partition);
  // Withdraws the partition and requests the leader's offsets for it.
  void list_offsets(FollowedPartition& partition);
  // Withdraws the partition and requests only the leader's log start for it.
  void list_start(FollowedPartition& partition);
  // Withdraws the partition and requests the leader's last tiered offset, or else its local log start.
  void list_remote(FollowedPartition& partition, bool last_tiered);
  // Withdraws the partition and requests the end of the current leader epoch. Unlike ListOffsets, that request needs no
  // permission other than ClusterAction.
  void request_epoch_end(FollowedPartition& partition);
  // Returns the wall clock time at which the last fetch was sent.
  [[nodiscard]] int64_t requested_ms() const { return requested_ms_; }
  // Returns that time for the last fetch whose response has been applied.
  [[nodiscard]] int64_t confirmed_ms() const { return confirmed_ms_; }
  // A partition is likely to be offered soon, so the next requests must not wait long at the leader.
  void expect_partition();
  // Returns whether a receive buffer stays free even if a slow disk holds the next response too.
  [[nodiscard]] bool has_spare_buffers() const;
  void on_buffer_released() { loop_.at_turn_end(advance_); }

 private:
  using Queue = IntrusiveList<FollowedPartition, Fetcher>;
  // Only the records of `data` stay valid after the response's callback.
  struct FetchedRow {
    Uuid topic_id;
    proto::FetchResponse::PartitionData data;
  };

  // Logs on a slow disk may hold this many receive buffers before the fetcher waits for them.
  static constexpr size_t kMaxHeldResponses = 3;

  void connect();
  void advance();
  void pause_throttled();
  void fetch_when_ready();
  void send_fetch();
  void build_fetch(proto::FetchRequest& request, proto::Arena& arena, int16_t version);
  void on_fetched(PeerResult<proto::FetchResponse>& result);
  void apply_row(Uuid topic_id, const proto::FetchResponse::PartitionData& row);
  void apply_kept_rows();
  void end_fetch();
  void back_off();
  // Moves the partitions of the next request to `listing_`.
  void begin_listing(Queue& partitions);
  void interrupt();
  void send_list_offsets(Queue& partitions, int64_t timestamp);
  void on_listed(const proto::ListOffsetsResponse& response, int64_t timestamp);
  void send_epoch_request();
  void on_epoch_ends(const proto::OffsetForLeaderEpochResponse& response);

  FollowerShard& shard_;
  BrokerShard& here_;
  Loop& loop_;
  int32_t leader_;
  size_t members_ = 0;
  std::unique_ptr<Peer> peer_;
  FollowerSession session_;
  // The first one receives the next response.
  std::array<std::shared_ptr<HeldResponse>, kMaxHeldResponses> responses_;

  // A partition is in at most one of these queues.
  Queue storing_;    // They write or sync the last response, and are still in the leader's session.
  Queue throttled_;  // They are offered, but the throttle may withdraw them.
  Queue to_pause_;   // They are offered, and no request is sent until the throttle has been checked for them.
  Queue need_end_;
  Queue need_start_;
  Queue need_local_start_;
  Queue need_last_tiered_;
  Queue need_epoch_end_;
  Queue listing_;  // They are in the ListOffsets or OffsetForLeaderEpoch request in flight.

  std::vector<FetchedRow> kept_rows_;  // A large response is applied in steps, and is in flight until then.
  size_t next_row_ = 0;
  bool in_flight_ = false;
  uint32_t failures_ = 0;
  uint64_t retry_ns_ = 0;
  uint64_t fetched_ns_ = 0;
  int64_t requested_ms_ = 0;
  int64_t confirmed_ms_ = 0;
  uint64_t expecting_since_ns_ = 0;
  uint64_t poll_ends_ns_ = 0;  // The leader may hold the fetch in flight until then. It is 0 if there is none.
  TurnEnd advance_ = TurnEnd::bind<&Fetcher::advance>(this, kPhaseAnswer);
  Timer wake_ = Timer::bind<&Fetcher::advance>(this);
  Timer interrupt_ = Timer::bind<&Fetcher::interrupt>(this);
  DeferredWork pausing_ = DeferredWork::bind<&Fetcher::pause_throttled>(this);
  DeferredWork applying_ = DeferredWork::bind<&Fetcher::apply_kept_rows>(this);
};

}  // namespace pelton::broker
