#include "broker/coordinator/transaction/transaction_metadata.h"

#include <algorithm>
#include <array>
#include <string>

#include "proto/messages/transaction_records.h"
#include "proto/wire/arena.h"
#include "proto/wire/wire.h"

namespace pelton::broker::transaction {
namespace {

using proto::TransactionLogKey;
using proto::TransactionLogValue;

constexpr std::array<std::string_view, 8> kStateNames = {
    "Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence",
};
// A stored name is copied for each of its partitions, so its length needs a bound.
constexpr size_t kMaxStoredTopicBytes = 255;

bool is_valid(const TransactionLogValue& value) {
  return value.producer_id >= 0 && value.producer_epoch >= 0 && value.next_producer_id >= kNoProducerId &&
         value.transaction_status >= 0 && value.transaction_status < static_cast<int8_t>(TransactionState::kDead) &&
         value.client_transaction_version >= 0 && value.client_transaction_version <= kEpochBumpVersion;
}

}  // namespace

std::string_view to_string(TransactionState state) { return kStateNames[static_cast<size_t>(state)]; }

std::optional<TransactionState> parse_transaction_state(std::string_view name) {
  const auto* found = std::ranges::find(kStateNames, name);
  if (found == kStateNames.end()) return std::nullopt;
  return static_cast<TransactionState>(found - kStateNames.begin());
}

bool TransactionMetadata::contains(const TransactionPartition& partition) const {
  return std::ranges::binary_search(partitions, partition);
}

Producer TransactionMetadata::client_producer() const {
  bool rotates = ending() && client_version >= kEpochBumpVersion && next_producer_id != kNoProducerId;
  return rotates ? Producer{next_producer_id, 0} : producer;
}

void sort_distinct(std::vector<TransactionPartition>& partitions) {
  // An addition appends a few partitions to a long sorted list.
  const auto unsorted = std::ranges::is_sorted_until(partitions);
  std::ranges::sort(unsorted, partitions.end());
  std::ranges::inplace_merge(partitions, unsorted);
  partitions.erase(std::ranges::unique(partitions).begin(), partitions.end());
}

void add_transaction_record(coordinator::RecordBuffer& records, std::string_view id,
                            const TransactionMetadata& metadata, int16_t feature_level) {
  std::vector<int32_t> indexes;
  indexes.reserve(metadata.partitions.size());
  std::vector<TransactionLogValue::PartitionsSchema> topics;
  for_each_topic(metadata.partitions, [&](std::string_view topic, std::span<const TransactionPartition> partitions) {
    for (const TransactionPartition& partition : partitions) indexes.push_back(partition.index);
    topics.push_back({.topic = topic, .partition_ids = std::span(indexes).last(partitions.size())});
  });
  TransactionLogValue value;
  value.producer_id = metadata.producer.id;
  value.producer_epoch = metadata.producer.epoch;
  value.transaction_timeout_ms = metadata.timeout_ms;
  value.transaction_status = static_cast<int8_t>(metadata.state);
  value.transaction_partitions = topics;
  if (metadata.state == TransactionState::kEmpty) value.transaction_partitions = std::nullopt;
  value.transaction_last_update_timestamp_ms = metadata.update_ms;
  value.transaction_start_timestamp_ms = metadata.start_ms;
  // Version 0 would lose the next producer id, which the client already uses when the transaction completes.
  bool tagged = feature_level >= 1 || metadata.next_producer_id != kNoProducerId;
  if (tagged) {
    value.previous_producer_id = metadata.previous_producer_id;
    value.next_producer_id = metadata.next_producer_id;
    value.client_transaction_version = metadata.client_version;
  }
  records.add(TransactionLogKey{.transactional_id = id}, value, tagged ? 1 : 0);
}

void add_transaction_tombstone(coordinator::RecordBuffer& records, std::string_view id) {
  records.add_tombstone(TransactionLogKey{.transactional_id = id});
}

std::optional<std::string_view> read_transaction_key(Bytes key) {
  proto::Arena arena(proto::Arena::limit_for(key.size()));
  proto::WireReader in(key, arena);
  if (in.read_i16() != TransactionLogKey::kRecordType) return std::nullopt;
  TransactionLogKey decoded;
  decoded.decode(in, 0);
  return in.ok() ? std::optional(decoded.transactional_id) : std::nullopt;
}

std::optional<TransactionMetadata> read_transaction_value(Bytes bytes) {
  proto::Arena arena(proto::Arena::limit_for(bytes.size()));
  proto::WireReader in(bytes, arena);
  int16_t version = in.read_i16();
  if (version < TransactionLogValue::kMinVersion || version > TransactionLogValue::kMaxVersion) return std::nullopt;
  TransactionLogValue value;
  value.decode(in, version);
  if (!in.ok() || !is_valid(value)) return std::nullopt;
  TransactionMetadata metadata{.producer = {value.producer_id, value.producer_epoch},
                               .previous_producer_id = value.previous_producer_id,
                               .next_producer_id = value.next_producer_id,
                               .client_version = value.client_transaction_version,
                               .state = static_cast<TransactionState>(value.transaction_status),
                               .timeout_ms = value.transaction_timeout_ms,
                               .start_ms = value.transaction_start_timestamp_ms,
                               .update_ms = value.transaction_last_update_timestamp_ms};
  if (!metadata.open() || !value.transaction_partitions) return metadata;
  for (const auto& topic : *value.transaction_partitions) {
    if (topic.topic.size() > kMaxStoredTopicBytes) return std::nullopt;
    for (int32_t index : topic.partition_ids) metadata.partitions.push_back({std::string(topic.topic), index});
  }
  sort_distinct(metadata.partitions);
  return metadata;
}

}  // namespace pelton::broker::transaction
