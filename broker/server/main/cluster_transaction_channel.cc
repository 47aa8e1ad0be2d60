#include "broker/server/main/cluster_transaction_channel.h"

#include <memory>
#include <string>
#include <utility>

#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/transaction/transaction_metadata.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/peer/leader_location.h"
#include "broker/server/main/marker_results.h"
#include "reactor/base/duration.h"

namespace pelton::broker {

using coordinator::TransactionPartition;
using proto::ErrorCode;

namespace {

// The sender's other markers wait for the response, so a stuck partition must not delay it for long.
constexpr uint64_t kServedMarkerTimeoutNs = ns_of_ms(5'000);

// Apache Kafka's coordinator abandons all markers of a response that has an error which it does not expect.
ErrorCode expected_marker_error(ErrorCode error) {
  switch (error) {
    case ErrorCode::kNone:
    case ErrorCode::kUnknownTopicOrPartition:
    case ErrorCode::kNotEnoughReplicas:
    case ErrorCode::kNotEnoughReplicasAfterAppend:
    case ErrorCode::kRequestTimedOut:
    case ErrorCode::kKafkaStorageError:
    case ErrorCode::kInvalidProducerEpoch:
    case ErrorCode::kTransactionCoordinatorFenced:
      return error;
    default:
      return ErrorCode::kNotLeaderOrFollower;
  }
}

}  // namespace

transaction::RemoteSender* ClusterTransactionChannel::sender_for(const TransactionPartition& route, Kind kind) {
  if (broker().calls.closed()) return nullptr;  // The event loop has ended, so no request may be queued.
  const PartitionInfo* info = broker().catalog->find_partition(route.topic, route.index);
  if (info == nullptr || locate_leader(broker(), *info) != LeaderLocation::kOtherBroker) return nullptr;
  return &senders_.try_emplace({info->leader, kind}, broker(), peers_, info->leader, kind).first->second;
}

void ClusterTransactionChannel::add_partition(coordinator::AddPartition call, coordinator::ErrorCallback done) {
  auto place = coordinator::place_of(*broker().catalog, kTransactionsTopic, call.transactional_id);
  TransactionPartition route{std::string(kTransactionsTopic), place ? place->partition : -1};
  // An invalid id must not spoil a request that other producers share.
  bool valid = !call.transactional_id.empty() && call.transactional_id.size() <= transaction::kMaxTransactionalIdBytes;
  transaction::RemoteSender* sender = valid ? sender_for(route, Kind::kAdditions) : nullptr;
  if (sender == nullptr) return LocalTransactionChannel::add_partition(std::move(call), std::move(done));
  sender->send({.header = {.transactional_id = std::move(call.transactional_id),
                           .verify_only = call.verify_only,
                           .marker = {.producer_id = call.producer_id, .producer_epoch = call.producer_epoch}},
                .partition = std::move(call.partition),
                .route = std::move(route),
                .done = std::move(done)});
}

void ClusterTransactionChannel::write_markers(const coordinator::Marker& marker,
                                              std::vector<TransactionPartition> partitions, MarkersCallback done) {
  if (partitions.empty()) return LocalTransactionChannel::write_markers(marker, {}, std::move(done));
  auto results = std::make_shared<MarkerResults>(partitions.size(), std::move(done));
  std::vector<TransactionPartition> local;
  std::vector<size_t> local_positions;
  for (size_t i = 0; i < partitions.size(); ++i) {
    if (transaction::RemoteSender* sender = sender_for(partitions[i], Kind::kMarkers)) {
      const PartitionInfo& info = *broker().catalog->find_partition(partitions[i].topic, partitions[i].index);
      sender->send({.header = {.marker = marker},
                    .partition = partitions[i],
                    .route = partitions[i],
                    .leader_epoch = info.leader_epoch,
                    .done = [results, i](ErrorCode error) { results->set(i, error); },
                    .error = ErrorCode::kNetworkException});
    } else {
      local.push_back(std::move(partitions[i]));
      local_positions.push_back(i);
    }
  }
  if (local.empty()) return;
  auto on_local = [results, positions = std::move(local_positions)](const std::vector<ErrorCode>& errors) {
    for (size_t i = 0; i < errors.size(); ++i) results->set(positions[i], errors[i]);
  };
  LocalTransactionChannel::write_markers(marker, std::move(local), std::move(on_local));
}

void ClusterTransactionChannel::serve_markers(const coordinator::Marker& marker,
                                              std::vector<TransactionPartition> partitions, MarkersCallback done) {
  if (partitions.empty()) return LocalTransactionChannel::write_markers(marker, {}, std::move(done));
  auto results = std::make_shared<MarkerResults>(partitions.size(), std::move(done));
  results->report_after(broker().shard.loop(), kServedMarkerTimeoutNs);
  // Each partition has a call of its own, so that only the stuck ones time out.
  for (size_t i = 0; i < partitions.size(); ++i) {
    auto on_marker = [results, i](const std::vector<ErrorCode>& errors) {
      results->set(i, expected_marker_error(errors.front()));
    };
    LocalTransactionChannel::write_markers(marker, {std::move(partitions[i])}, on_marker);
  }
}

void ClusterTransactionChannel::on_catalog_applied(BrokerShard& /*here*/) {
  for (auto& [key, sender] : senders_) sender.follow_catalog();
}

}  // namespace pelton::broker
