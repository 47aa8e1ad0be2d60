// OffsetRequests sends the ListOffsets and OffsetForLeaderEpoch requests of one fetcher, one at a time, and passes the
// results to the partitions.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "broker/network/peer/peer.h"
#include "broker/replica/follower/followed_partition.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/offset_for_leader_epoch.h"

namespace pelton::broker {

class OffsetRequests {
 public:
  using Queue = IntrusiveList<FollowedPartition, Fetcher>;

  OffsetRequests(int32_t node_id, std::function<void()> on_response)
      : node_id_(node_id), on_response_(std::move(on_response)) {}

  // The partition must be in no other queue.
  void need_end(FollowedPartition& partition) { need_end_.push_back(partition); }
  void need_start(FollowedPartition& partition) { need_start_.push_back(partition); }
  void need_local_start(FollowedPartition& partition) { need_local_start_.push_back(partition); }
  void need_last_tiered(FollowedPartition& partition) { need_last_tiered_.push_back(partition); }
  void need_epoch_end(FollowedPartition& partition) { need_epoch_end_.push_back(partition); }

  [[nodiscard]] bool has_queued() const;
  [[nodiscard]] bool in_flight() const { return in_flight_; }
  // Sends the next request. The peer must stay until its response.
  void send(Peer& peer);

 private:
  // Moves the partitions of the next request to `listing_`.
  void begin_listing(Queue& partitions);
  void send_list_offsets(Peer& peer, Queue& partitions, int64_t timestamp);
  void on_listed(const proto::ListOffsetsResponse& response, int64_t timestamp);
  void send_epoch_request(Peer& peer);
  void on_epoch_ends(const proto::OffsetForLeaderEpochResponse& response);

  int32_t node_id_;
  std::function<void()> on_response_;
  Queue need_end_;
  Queue need_start_;
  Queue need_local_start_;
  Queue need_last_tiered_;
  Queue need_epoch_end_;
  Queue listing_;  // They are in the request in flight.
  bool in_flight_ = false;
};

}  // namespace pelton::broker
