#include "broker/replica/follower/offset_requests.h"

#include <algorithm>

#include "broker/replica/follower/followed_partition.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/offset_for_leader_epoch.h"

namespace pelton::broker {
namespace {

// These are the timestamps with which ListOffsets names each OffsetQuery.
constexpr std::array<int64_t, 5> kQueryTimestamps = {0, -1, -2, -4, -5};
// This is the size of a request, whose response is applied at once.
constexpr size_t kMaxListedPartitions = 1000;

}  // namespace

void OffsetRequests::add(FollowedPartition& partition, OffsetQuery query) {
  queued_[std::to_underlying(query)].push_back(partition);
}

bool OffsetRequests::has_queued() const { return !std::ranges::all_of(queued_, &Queue::empty); }

void OffsetRequests::send(Peer& peer) {
  auto* const first = std::ranges::find(queued_, false, &Queue::empty);
  for (size_t count = 0; count < kMaxListedPartitions && !first->empty(); ++count) {
    listing_.splice(listing_.end(), *first, first->begin());
  }
  const auto query = static_cast<OffsetQuery>(first - queued_.begin());
  query == OffsetQuery::kEpochEnd ? request_epoch_ends(peer) : list_offsets(peer, query);
}

void OffsetRequests::list_offsets(Peer& peer, OffsetQuery query) {
  using Listing = proto::ListOffsetsRequest;
  const auto build = [this, query](Listing& request, proto::Arena& arena, int16_t /*version*/) {
    request.replica_id = proto::BrokerId{node_id_};
    request.topics = group_by_topic<Listing::ListOffsetsTopic>(
        arena, listing_, std::mem_fn(&SessionMember::topic_id),
        [&](FollowedPartition& partition, Listing::ListOffsetsTopic& topic, Listing::ListOffsetsPartition& row) {
          topic.name = partition.topic();
          row = {partition.index(), partition.leader_epoch(), kQueryTimestamps[std::to_underlying(query)]};
        });
  };
  in_flight_ = peer.call<Listing, proto::ListOffsetsResponse>(build, [this, query](const auto& result) {
    Results results;
    for (const auto& topic : result.message.topics) {
      for (const auto& row : topic.partitions) {
        if (row.error_code != 0 || row.offset < 0 || row.offset >= (int64_t{1} << 62)) continue;
        results[{topic.name, row.partition_index}] = {.offset = row.offset, .leader_epoch = row.leader_epoch};
      }
    }
    finish(query, results, proto::ErrorCode::kOffsetOutOfRange);
  });
}

void OffsetRequests::request_epoch_ends(Peer& peer) {
  using Query = proto::OffsetForLeaderEpochRequest;
  const auto build = [this](Query& request, proto::Arena& arena, int16_t /*version*/) {
    request.replica_id = proto::BrokerId{node_id_};
    request.topics = group_by_topic<Query::OffsetForLeaderTopic>(
        arena, listing_, std::mem_fn(&SessionMember::topic_id),
        [](FollowedPartition& partition, Query::OffsetForLeaderTopic& topic, Query::OffsetForLeaderPartition& row) {
          topic.topic = partition.topic();
          row = {partition.index(), partition.leader_epoch(), partition.leader_epoch()};
        });
  };
  in_flight_ = peer.call<Query, proto::OffsetForLeaderEpochResponse>(build, [this](const auto& result) {
    Results results;
    for (const auto& topic : result.message.topics) {
      for (const auto& row : topic.partitions) {
        results[{topic.topic, row.partition}] = {static_cast<proto::ErrorCode>(row.error_code), row.end_offset};
      }
    }
    finish(OffsetQuery::kEpochEnd, results, proto::ErrorCode::kNetworkException);
  });
}

// The results are empty if the request has failed.
void OffsetRequests::finish(OffsetQuery query, const Results& results, proto::ErrorCode if_absent) {
  in_flight_ = false;
  on_response_();
  while (!listing_.empty()) {
    FollowedPartition& partition = listing_.front();
    listing_.pop_front();
    const auto found = results.find({partition.topic(), partition.index()});
    partition.on_offset(query, found != results.end() ? found->second : LeaderOffset{if_absent});
  }
}

}  // namespace pelton::broker
