// Fetcher runs the fetch loop of one shard against one leader, on one connection.
//
// A round is: fetch, write, one group sync, fetch. If the leader accepts it, the rounds overlap
// (broker/replica/rules/pipeline_rules.h). FollowerShard owns the fetcher and destroys it when it is_finished().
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
#include <optional>
#include <vector>

#include "broker/network/peer/peer.h"
#include "broker/replica/follower/followed_partition.h"
#include "broker/replica/follower/follower_session.h"
#include "broker/replica/follower/offset_requests.h"
#include "broker/replica/rules/pipeline_rules.h"
#include "reactor/core/loop.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class Fetcher {
 public:
  Fetcher(FollowerShard& shard, int32_t leader, FetchLane lane, const FetchWindow& window);

  void join();
  // The partition must have been withdrawn.
  void leave();
  // Returns whether it has no partitions, and has closed its session or failed to.
  [[nodiscard]] bool is_finished() const;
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
  // These two take a withdrawn partition. Its on_offset() gets the result of the first. The second calls on_released()
  // when all fetches that named the partition have ended, and the leader's session has dropped it.
  void query(FollowedPartition& partition, OffsetQuery query) { offsets_.add(partition, query); }
  void release(FollowedPartition& partition);
  // Returns the shortest round trip of a small response in a pipeline.
  [[nodiscard]] std::optional<uint64_t> round_trip_ns() const { return round_trip_ns_; }
  // Changes the sum of the lags of its replicas, and returns it.
  int64_t add_lag(int64_t bytes) { return lag_bytes_ += bytes; }
  // Returns the number of responses that one partition may have in flight.
  [[nodiscard]] int stream_window() const { return window_.partition_limit(); }
  // Returns the number of fetches that the leader may hold, or 0 without pipelining.
  [[nodiscard]] int pipeline_depth() const { return session_.is_pipelined() ? allowed_depth() : 0; }
  // Returns the wall clock time at which the last fetch whose response has been applied was sent.
  [[nodiscard]] int64_t confirmed_ms() const { return confirmed_ms_; }
  // A partition is likely to be offered soon, so the next requests must not wait long at the leader.
  void expect_partition();
  // Returns whether a receive buffer stays free even if a slow disk holds the next response too.
  [[nodiscard]] bool has_spare_buffers() const;
  void advance_soon() { loop_.at_turn_end(advance_); }

 private:
  using Queue = OffsetRequests::Queue;
  // A fetch that is queued or in flight.
  struct Call {
    ResponseRef response;     // Until it arrives, its `record_bytes` are the request's MaxBytes.
    bool ends_waits = false;  // The leader responds at once to it, and to the fetches before it.
    uint64_t sent_ns = 0;
  };
  // Only the records of `data` stay valid after the response's callback.
  struct FetchedRow {
    Uuid topic_id;
    proto::FetchResponse::PartitionData data;
    ResponseRef response;
  };

  void connect();
  void interrupt();
  void lose_session();
  void advance();
  void request_offsets();
  void pause_throttled();
  void send_fetches();
  [[nodiscard]] PipelineFacts pipeline_facts() const;
  [[nodiscard]] int allowed_depth() const;
  void send_fetch(FetchSize size, bool ends_waits);
  void build_fetch(proto::FetchRequest& request, proto::Arena& arena, int16_t version);
  [[nodiscard]] int32_t max_wait_ms() const;
  void on_fetched(PeerResult<proto::FetchResponse>& result);
  bool confirm_session(const PeerResult<proto::FetchResponse>& result);
  void adapt_window(const Call& call, const proto::FetchResponse& message);
  void hand_over();
  void apply_row(Uuid topic_id, const proto::FetchResponse::PartitionData& row, const ResponseRef& response);
  void apply_kept_rows();
  void back_off();

  FollowerShard& shard_;
  BrokerShard& here_;
  Loop& loop_;
  const int32_t leader_;
  const FetchLane lane_;
  size_t members_ = 0;
  std::unique_ptr<Peer> peer_;
  FollowerSession session_;
  FetchWindow window_;
  IntrusiveList<HeldResponse, HeldResponse> held_;
  int64_t last_response_bytes_ = 0;
  int64_t lag_bytes_ = 0;
  std::optional<uint64_t> round_trip_ns_;
  std::vector<Call> calls_;
  size_t built_calls_ = 0;

  // A partition is in at most one of these queues, or of those of `offsets_`.
  Queue storing_;    // They write or sync their last rows, and the next fetch waits for them.
  Queue throttled_;  // They are offered, but the throttle may withdraw them.
  Queue to_pause_;   // They are offered, and no request is sent until the throttle has been checked for them.
  Queue leaving_;    // They are withdrawn, and wait until the session has dropped them.
  OffsetRequests offsets_;
  bool must_drop_ = false;  // A request has to remove partitions, and get its response at once.
  uint64_t answered_ = 0;   // This is the sequence of the last request that the leader has accepted.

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
  DeferredWork handing_over_ = DeferredWork::bind<&Fetcher::hand_over>(this);
};

}  // namespace pelton::broker
