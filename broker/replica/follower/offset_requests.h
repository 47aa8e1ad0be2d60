// OffsetRequests sends the ListOffsets and OffsetForLeaderEpoch requests of one fetcher, one at a time, and passes the
// results to the partitions.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <utility>

#include "broker/network/peer/peer.h"
#include "proto/messages/error_code.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::broker {

class Fetcher;
class FollowedPartition;

// They are sent in this order. Unlike ListOffsets, kEpochEnd needs no permission other than ClusterAction.
enum class OffsetQuery : uint8_t { kEpochEnd, kEnd, kStart, kLocalStart, kLastTiered };

struct LeaderOffset {
  proto::ErrorCode error = proto::ErrorCode::kNone;
  int64_t offset = -1;
  int32_t leader_epoch = -1;
};

class OffsetRequests {
 public:
  using Queue = IntrusiveList<FollowedPartition, Fetcher>;

  OffsetRequests(int32_t node_id, std::function<void()> on_response)
      : node_id_(node_id), on_response_(std::move(on_response)) {}

  // The partition must be in no other queue.
  void add(FollowedPartition& partition, OffsetQuery query);
  [[nodiscard]] bool has_queued() const;
  [[nodiscard]] bool in_flight() const { return in_flight_; }
  // Sends the next request. The peer must stay until its response.
  void send(Peer& peer);

 private:
  using Results = std::map<std::pair<std::string_view, int32_t>, LeaderOffset>;

  void list_offsets(Peer& peer, OffsetQuery query);
  void request_epoch_ends(Peer& peer);
  void finish(OffsetQuery query, const Results& results, proto::ErrorCode if_absent);

  int32_t node_id_;
  std::function<void()> on_response_;
  std::array<Queue, size_t{std::to_underlying(OffsetQuery::kLastTiered)} + 1> queued_;
  Queue listing_;  // They are in the request in flight.
  bool in_flight_ = false;
};

}  // namespace pelton::broker
