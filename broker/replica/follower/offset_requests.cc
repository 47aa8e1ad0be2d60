#include "broker/replica/follower/offset_requests.h"

#include <functional>
#include <map>
#include <string_view>
#include <utility>

namespace pelton::broker {
namespace {

constexpr int64_t kListLatest = -1;
constexpr int64_t kListEarliest = -2;
constexpr int64_t kListEarliestLocal = -4;
constexpr int64_t kListLastTiered = -5;
// This is the size of a request, whose response is applied at once.
constexpr size_t kMaxListedPartitions = 1000;

}  // namespace

bool OffsetRequests::has_queued() const {
  return !need_epoch_end_.empty() || !need_end_.empty() || !need_start_.empty() || !need_local_start_.empty() ||
         !need_last_tiered_.empty();
}

void OffsetRequests::send(Peer& peer) {
  if (!need_epoch_end_.empty()) return send_epoch_request(peer);
  if (!need_end_.empty()) return send_list_offsets(peer, need_end_, kListLatest);
  if (!need_start_.empty()) return send_list_offsets(peer, need_start_, kListEarliest);
  if (!need_local_start_.empty()) return send_list_offsets(peer, need_local_start_, kListEarliestLocal);
  send_list_offsets(peer, need_last_tiered_, kListLastTiered);
}

void OffsetRequests::begin_listing(Queue& partitions) {
  for (size_t count = 0; count < kMaxListedPartitions && !partitions.empty(); ++count) {
    listing_.splice(listing_.end(), partitions, partitions.begin());
  }
}

void OffsetRequests::send_list_offsets(Peer& peer, Queue& partitions, int64_t timestamp) {
  using Listing = proto::ListOffsetsRequest;
  begin_listing(partitions);
  const auto build = [this, timestamp](Listing& request, proto::Arena& arena, int16_t /*version*/) {
    request.replica_id = proto::BrokerId{node_id_};
    request.topics = group_by_topic<Listing::ListOffsetsTopic>(
        arena, listing_, std::mem_fn(&SessionMember::topic_id),
        [&](FollowedPartition& partition, Listing::ListOffsetsTopic& topic, Listing::ListOffsetsPartition& row) {
          topic.name = partition.topic();
          row = {partition.index(), partition.leader_epoch(), timestamp};
        });
  };
  in_flight_ = peer.call<Listing, proto::ListOffsetsResponse>(
      build, [this, timestamp](const auto& result) { on_listed(result.message, timestamp); });
}

// The response is empty if the request has failed.
void OffsetRequests::on_listed(const proto::ListOffsetsResponse& response, int64_t timestamp) {
  in_flight_ = false;
  on_response_();
  std::map<std::pair<std::string_view, int32_t>, storage::TimestampOffset> offsets;
  for (const auto& topic : response.topics) {
    for (const auto& row : topic.partitions) {
      const bool valid = row.error_code == 0 && row.offset >= 0 && row.offset < (int64_t{1} << 62);
      if (valid) offsets[{topic.name, row.partition_index}] = {timestamp, row.offset, row.leader_epoch};
    }
  }
  while (!listing_.empty()) {
    FollowedPartition& partition = listing_.front();
    listing_.pop_front();
    const auto found = offsets.find({partition.topic(), partition.index()});
    if (found == offsets.end()) {
      partition.back_off(proto::ErrorCode::kOffsetOutOfRange);
    } else if (timestamp == kListEarliest) {
      partition.on_leader_start(found->second.offset);
    } else if (timestamp != kListLatest) {
      const int64_t remote = found->second.offset - (timestamp == kListEarliestLocal ? 1 : 0);
      partition.on_remote_offset(remote, found->second.leader_epoch);
    } else if (partition.on_leader_end(found->second.offset)) {
      need_start_.push_back(partition);
    }
  }
}

void OffsetRequests::send_epoch_request(Peer& peer) {
  using Query = proto::OffsetForLeaderEpochRequest;
  begin_listing(need_epoch_end_);
  const auto build = [this](Query& request, proto::Arena& arena, int16_t /*version*/) {
    request.replica_id = proto::BrokerId{node_id_};
    request.topics = group_by_topic<Query::OffsetForLeaderTopic>(
        arena, listing_, std::mem_fn(&SessionMember::topic_id),
        [](FollowedPartition& partition, Query::OffsetForLeaderTopic& topic, Query::OffsetForLeaderPartition& row) {
          topic.topic = partition.topic();
          row = {partition.index(), partition.leader_epoch(), partition.leader_epoch()};
        });
  };
  in_flight_ = peer.call<Query, proto::OffsetForLeaderEpochResponse>(
      build, [this](const auto& result) { on_epoch_ends(result.message); });
}

// The response is empty if the request has failed.
void OffsetRequests::on_epoch_ends(const proto::OffsetForLeaderEpochResponse& response) {
  in_flight_ = false;
  on_response_();
  std::map<std::pair<std::string_view, int32_t>, proto::OffsetForLeaderEpochResponse::EpochEndOffset> rows;
  for (const auto& topic : response.topics) {
    for (const auto& row : topic.partitions) rows[{topic.topic, row.partition}] = row;
  }
  while (!listing_.empty()) {
    FollowedPartition& partition = listing_.front();
    listing_.pop_front();
    const auto found = rows.find({partition.topic(), partition.index()});
    if (found == rows.end()) {
      partition.back_off(proto::ErrorCode::kNetworkException);
    } else if (found->second.error_code != 0) {
      partition.back_off(static_cast<proto::ErrorCode>(found->second.error_code));
    } else {
      partition.on_epoch_end(found->second.end_offset);
    }
  }
}

}  // namespace pelton::broker
