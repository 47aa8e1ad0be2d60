// Fetcher runs the fetch loop of one shard against one leader, on one connection.
//
// A round is: fetch, write, one group sync, fetch. If the leader accepts it, the rounds overlap
// (broker/replica/rules/pipeline_rules.h). FollowerShard owns the fetcher and destroys it when it is empty().
//
// Two rules keep a partition from waiting behind a long poll:
// - If a partition joins while the leader may hold the current fetch for more than 50 ms, and no response arrives
//   within 5 ms, the fetcher opens a new connection and session.
// - For 2 s after a partition has joined, failed, begun a truncation or been slow, MaxWaitMs is at most 1/4 of the time
//   since that event, and at least 2 ms. A wait therefore adds at most 25% to the time that the partition was away.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "broker/network/peer/peer.h"
#include "broker/replica/follower/followed_partition.h"
#include "broker/replica/follower/follower_session.h"
#include "broker/replica/follower/held_responses.h"
#include "broker/replica/follower/offset_requests.h"
#include "broker/replica/rules/pipeline_rules.h"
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
  // Keeps a partition that has just taken a row in the session, so that it gets the next ones without being offered.
  // Returns false if the leader does not pipeline.
  bool continue_stream(FollowedPartition& partition) { return session_.continue_stream(partition); }
  // The fetches continue without a partition that has applied the last response and only waits for its disk.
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
  // Returns the number of responses that one partition may have in flight.
  [[nodiscard]] int stream_window() const { return window_.partition_limit(); }
  // Returns the wall clock time at which the last fetch whose response has been applied was sent.
  [[nodiscard]] int64_t confirmed_ms() const { return confirmed_ms_; }
  // A partition is likely to be offered soon, so the next requests must not wait long at the leader.
  void expect_partition();
  // Returns whether a receive buffer stays free even if a slow disk holds the next response too.
  [[nodiscard]] bool has_spare_buffers() const;
  void on_buffer_released() { advance_soon(); }

 private:
  using Queue = OffsetRequests::Queue;
  // A fetch that is queued or in flight. The last three fields are set when the request is built.
  struct Call {
    int32_t max_bytes = 0;
    bool ends_waits = false;  // The leader responds at once to it, and to the fetches before it.
    uint64_t sequence = 0;
    uint64_t sent_ns = 0;
    int64_t sent_ms = 0;
  };
  // Only the records of `data` stay valid after the response's callback.
  struct FetchedRow {
    Uuid topic_id;
    proto::FetchResponse::PartitionData data;
    std::shared_ptr<HeldResponse> response;
  };

  void connect();
  void interrupt();
  void lose_session();
  void advance();
  void advance_soon() { loop_.at_turn_end(advance_); }
  void request_offsets();
  void pause_throttled();
  void fetch_when_ready();
  void fill_pipeline(bool refills);
  [[nodiscard]] PipelineFacts pipeline_facts() const;
  [[nodiscard]] int pipeline_depth() const;
  void send_fetch(const Call& call);
  void build_fetch(proto::FetchRequest& request, proto::Arena& arena, int16_t version);
  [[nodiscard]] int32_t max_wait_ms() const;
  void on_fetched(PeerResult<proto::FetchResponse>& result);
  bool confirm_session(const PeerResult<proto::FetchResponse>& result);
  void adapt_window(const Call& call, const proto::FetchResponse& message, const HeldResponse& response);
  void apply_row(Uuid topic_id, const proto::FetchResponse::PartitionData& row,
                 const std::shared_ptr<HeldResponse>& response);
  void apply_kept_rows();
  void back_off();

  FollowerShard& shard_;
  BrokerShard& here_;
  Loop& loop_;
  int32_t leader_;
  size_t members_ = 0;
  std::unique_ptr<Peer> peer_;
  FollowerSession session_;
  FetchWindow window_;
  HeldResponses held_;
  std::vector<Call> calls_;
  size_t built_calls_ = 0;

  // A partition is in at most one of these queues, or of those of `offsets_`.
  Queue storing_;    // They write or sync their last rows, and the next fetch waits for them.
  Queue throttled_;  // They are offered, but the throttle may withdraw them.
  Queue to_pause_;   // They are offered, and no request is sent until the throttle has been checked for them.
  OffsetRequests offsets_;

  std::vector<FetchedRow> kept_rows_;  // Large responses are applied in steps, and no request is sent until then.
  size_t next_row_ = 0;
  uint32_t failures_ = 0;
  uint64_t retry_ns_ = 0;
  uint64_t fetched_ns_ = 0;
  int64_t confirmed_ms_ = 0;
  uint64_t expecting_since_ns_ = 0;
  uint64_t poll_ends_ns_ = 0;  // No request gets past the fetch in flight until then. It is 0 if there is none such.
  TurnEnd advance_ = TurnEnd::bind<&Fetcher::advance>(this, kPhaseAnswer);
  Timer wake_ = Timer::bind<&Fetcher::advance>(this);
  Timer interrupt_ = Timer::bind<&Fetcher::interrupt>(this);
  DeferredWork pausing_ = DeferredWork::bind<&Fetcher::pause_throttled>(this);
  DeferredWork applying_ = DeferredWork::bind<&Fetcher::apply_kept_rows>(this);
};

}  // namespace pelton::broker
