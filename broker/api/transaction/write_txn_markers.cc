// WriteTxnMarkers ends transactions in partitions. Coordinators of other brokers and kafka-transactions.sh send it.

#include "proto/messages/write_txn_markers.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/transaction_channel.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::write_txn_markers_api {
namespace {

using proto::ErrorCode;
using proto::WriteTxnMarkersRequest;
using proto::WriteTxnMarkersResponse;
using MarkerResult = WriteTxnMarkersResponse::WritableTxnMarkerResult;
using TopicResult = WriteTxnMarkersResponse::WritableTxnMarkerTopicResult;
using PartitionResult = WriteTxnMarkersResponse::WritableTxnMarkerPartitionResult;

// A marker holds less memory than this until it is committed.
constexpr size_t kBytesPerMarker = 1024;

// Apache Kafka's coordinator reads only one result for each producer id, even if it has sent several markers for it.
std::span<MarkerResult> merge_by_producer(proto::Arena& arena, std::span<MarkerResult> results) {
  std::map<int64_t, std::vector<TopicResult>> topics;
  for (const MarkerResult& result : results) {
    std::ranges::copy(result.topics, std::back_inserter(topics[result.producer_id.value]));
  }
  if (topics.size() == results.size()) return results;
  size_t count = 0;
  for (const auto& [producer_id, merged] : topics) {
    MarkerResult& result = results[count++];
    result.producer_id = proto::ProducerId(producer_id);
    result.topics = arena.array<TopicResult>(merged.size());
    std::ranges::copy(merged, result.topics.begin());
  }
  return results.first(count);
}

struct MarkersState {
  Request& request;
  bool allowed;
  WriteTxnMarkersResponse response;
  size_t pending = 1;  // It counts the channel's calls, and the handler itself while it starts them.

  void finish_one() {
    if (--pending > 0) return;
    response.markers = merge_by_producer(request.arena(), response.markers);
    request.respond_large(response);
  }
};

bool may_write_markers(const Request& request) {
  return authorize_quietly(request, Operation::kAlter, ResourceType::kCluster, kClusterResource) ||
         authorize(request, Operation::kClusterAction, ResourceType::kCluster, kClusterResource);
}

ErrorCode check_marker(bool allowed, const WriteTxnMarkersRequest::WritableTxnMarker& marker) {
  if (!allowed) return ErrorCode::kClusterAuthorizationFailed;
  if (marker.producer_id.value < 0 || marker.producer_epoch < 0 || marker.sequence < -1) {
    return ErrorCode::kInvalidRequest;
  }
  const auto has_epochs = [](const auto& topic) {
    return topic.leader_epochs.size() == topic.partition_indexes.size() &&
           std::ranges::all_of(topic.leader_epochs, [](int32_t epoch) { return epoch >= 0; });
  };
  return marker.sequence < 0 || std::ranges::all_of(marker.topics, has_epochs) ? ErrorCode::kNone
                                                                               : ErrorCode::kInvalidRequest;
}

// The sender addresses partitions, so an unavailable group coordinator is reported as a partition without a leader.
ErrorCode translate_marker_error(ErrorCode error) {
  bool unavailable = error == ErrorCode::kCoordinatorNotAvailable || error == ErrorCode::kNotCoordinator ||
                     error == ErrorCode::kCoordinatorLoadInProgress;
  return unavailable ? ErrorCode::kNotLeaderOrFollower : error;
}

// The partitions of one marker that are meant for the same leader epoch.
struct MarkerTargets {
  std::vector<coordinator::TransactionPartition> partitions;
  std::vector<PartitionResult*> rows;
};

void start_marker(BrokerShard& here, MarkersState& state, const WriteTxnMarkersRequest::WritableTxnMarker& marker,
                  MarkerResult& result) {
  proto::Arena& arena = state.request.arena();
  ErrorCode rejection = check_marker(state.allowed, marker);
  std::map<int32_t, MarkerTargets> by_epoch;
  auto topics = arena.array<TopicResult>(marker.topics.size());
  for (size_t t = 0; t < topics.size(); ++t) {
    const auto& topic = marker.topics[t];
    auto topic_rows = arena.array<PartitionResult>(topic.partition_indexes.size());
    for (size_t p = 0; p < topic_rows.size(); ++p) {
      PartitionResult& row = topic_rows[p];
      row.partition_index = topic.partition_indexes[p];
      if (rejection != ErrorCode::kNone) {
        row.error_code = proto::wire(rejection);
      } else if (here.catalog->find_partition(topic.name, row.partition_index) == nullptr) {
        // The name of an unknown topic may be long, so it is not copied for each partition.
        row.error_code = proto::wire(ErrorCode::kUnknownTopicOrPartition);
      } else {
        MarkerTargets& targets = by_epoch[marker.sequence < 0 ? -1 : topic.leader_epochs[p]];
        targets.partitions.push_back({std::string(topic.name), row.partition_index});
        targets.rows.push_back(&row);
      }
    }
    topics[t].name = topic.name;
    topics[t].partitions = topic_rows;
  }
  result.producer_id = marker.producer_id;
  result.topics = topics;
  for (auto& [leader_epoch, targets] : by_epoch) {
    ++state.pending;
    here.services->transaction_channel.serve_markers(
        {.producer_id = marker.producer_id.value,
         .producer_epoch = marker.producer_epoch,
         .coordinator_epoch = marker.coordinator_epoch,
         .transaction_version = marker.transaction_version,
         .commit = marker.transaction_result,
         .repeated = marker.repeated,
         .leader_epoch = leader_epoch,
         .sequence = marker.sequence},
        std::move(targets.partitions), [&state, rows = std::move(targets.rows)](const std::vector<ErrorCode>& errors) {
          for (size_t i = 0; i < rows.size(); ++i) rows[i]->error_code = proto::wire(translate_marker_error(errors[i]));
          state.finish_one();
        });
  }
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<WriteTxnMarkersRequest>();
  if (asked == nullptr) return;
  size_t count = 0;
  for (const auto& marker : asked->markers) {
    for (const auto& topic : marker.topics) count += topic.partition_indexes.size();
  }
  if (!answer_has_room(request.arena(), count * kBytesPerMarker)) {
    return request.close_connection("too many partitions in one WriteTxnMarkers request");
  }
  auto& state = request.make_state<MarkersState>(MarkersState{request, may_write_markers(request)});
  auto results = request.arena().array<MarkerResult>(asked->markers.size());
  state.response.markers = results;
  for (size_t i = 0; i < results.size(); ++i) start_marker(here, state, asked->markers[i], results[i]);
  state.finish_one();
}

}  // namespace pelton::broker::write_txn_markers_api
