#include "broker/coordinator/transaction/remote_requests.h"

#include <span>
#include <string>
#include <string_view>

namespace pelton::broker::transaction {

using proto::ErrorCode;

namespace {

template <class Topic>
std::span<Topic> topics_of_entry(const RemoteBatch::Entry& entry, proto::Arena& arena) {
  std::span<Topic> topics = arena.array<Topic>(entry.size());
  std::span<int32_t> indexes = arena.array<int32_t>(entry.size());
  size_t count = 0;
  size_t first = 0;
  size_t end = 0;
  for (const auto& [partition, call] : entry) {
    if (count == 0 || topics[count - 1].name != partition.topic) {
      ++count;
      first = end;
    }
    indexes[end++] = partition.index;
    topics[count - 1] = {partition.topic, indexes.subspan(first, end - first)};
  }
  return topics.first(count);
}

void set_remote_result(RemoteBatch::Entry& entry, std::string_view topic, int32_t index, ErrorCode error) {
  if (auto found = entry.find({std::string(topic), index}); found != entry.end()) found->second.error = error;
}

// Replaces the errors that concern the two brokers and would mislead the producer.
ErrorCode addition_error(int16_t code) {
  switch (auto error = static_cast<ErrorCode>(code)) {
    // The coordinator's metadata does not have this partition, or another one of the entry, yet.
    case ErrorCode::kUnknownTopicOrPartition:
    case ErrorCode::kOperationNotAttempted:
      return ErrorCode::kCoordinatorLoadInProgress;
    case ErrorCode::kClusterAuthorizationFailed:
      return ErrorCode::kInvalidTxnState;
    default:
      return error;
  }
}

}  // namespace

void build_request(const RemoteBatch& batch, proto::Arena& arena, proto::AddPartitionsToTxnRequest& request) {
  using Additions = proto::AddPartitionsToTxnRequest;
  request.transactions = arena.array<Additions::AddPartitionsToTxnTransaction>(batch.entries.size());
  auto next = request.transactions.begin();
  for (const auto& [key, entry] : batch.entries) {
    const RemoteHeader& header = entry.begin()->second.header;
    *next++ = {.transactional_id = header.transactional_id,
               .producer_id = proto::ProducerId(header.marker.producer_id),
               .producer_epoch = header.marker.producer_epoch,
               .verify_only = header.verify_only,
               .topics = topics_of_entry<Additions::AddPartitionsToTxnTopic>(entry, arena)};
  }
}

void build_request(const RemoteBatch& batch, proto::Arena& arena, proto::WriteTxnMarkersRequest& request) {
  using Markers = proto::WriteTxnMarkersRequest;
  request.markers = arena.array<Markers::WritableTxnMarker>(batch.entries.size());
  auto next = request.markers.begin();
  for (const auto& [key, entry] : batch.entries) {
    const coordinator::Marker& marker = entry.begin()->second.header.marker;
    *next++ = {.producer_id = proto::ProducerId(marker.producer_id),
               .producer_epoch = marker.producer_epoch,
               .transaction_result = marker.commit,
               .topics = topics_of_entry<Markers::WritableTxnMarkerTopic>(entry, arena),
               .coordinator_epoch = marker.coordinator_epoch,
               .transaction_version = static_cast<int8_t>(marker.transaction_version)};
  }
}

void add_marker_identities(const RemoteBatch& batch, proto::Arena& arena, proto::WriteTxnMarkersRequest& request) {
  auto next = request.markers.begin();
  for (const auto& [key, entry] : batch.entries) {
    auto& built = *next++;
    auto call = entry.begin();
    const coordinator::Marker& marker = call->second.header.marker;
    if (!marker.numbered()) continue;
    built.sequence = marker.sequence;
    built.repeated = marker.repeated;
    for (auto& topic : built.topics) {
      topic.leader_epochs = arena.array<int32_t>(topic.partition_indexes.size());
      for (int32_t& epoch : topic.leader_epochs) epoch = (call++)->second.leader_epoch;
    }
  }
}

void read_response(const proto::AddPartitionsToTxnResponse& response, RemoteBatch& batch) {
  if (response.error_code != 0) {
    for (auto& [key, entry] : batch.entries) {
      for (auto& [partition, call] : entry) call.error = addition_error(response.error_code);
    }
    return;
  }
  for (const auto& result : response.results_by_transaction) {
    auto entry = batch.entries.find({std::string(result.transactional_id), 0});
    if (entry == batch.entries.end()) continue;
    for (const auto& topic : result.topic_results) {
      for (const auto& row : topic.results_by_partition) {
        set_remote_result(entry->second, topic.name, row.partition_index, addition_error(row.partition_error_code));
      }
    }
  }
}

void read_response(const proto::WriteTxnMarkersResponse& response, RemoteBatch& batch) {
  for (const auto& result : response.markers) {
    auto entry = batch.entries.find({std::string(), result.producer_id.value});
    if (entry == batch.entries.end()) continue;
    for (const auto& topic : result.topics) {
      for (const auto& row : topic.partitions) {
        set_remote_result(entry->second, topic.name, row.partition_index, static_cast<ErrorCode>(row.error_code));
      }
    }
  }
}

}  // namespace pelton::broker::transaction
