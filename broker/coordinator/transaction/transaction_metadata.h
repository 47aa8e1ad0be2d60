// The state of one transactional id, and its record in __transaction_state. Everything here is a value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "broker/coordinator/runtime/record_buffer.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "broker/core/shard/transaction_channel.h"
#include "reactor/base/bytes.h"

namespace pelton::broker::transaction {

using coordinator::Producer;
using coordinator::TransactionPartition;

// The numbers are stored. kDead and kPrepareEpochFence exist only as names that ListTransactions accepts.
enum class TransactionState : int8_t {
  kEmpty = 0,
  kOngoing = 1,
  kPrepareCommit = 2,
  kPrepareAbort = 3,
  kCompleteCommit = 4,
  kCompleteAbort = 5,
  kDead = 6,
  kPrepareEpochFence = 7,
};

std::string_view to_string(TransactionState state);
std::optional<TransactionState> parse_transaction_state(std::string_view name);

inline constexpr int64_t kNoProducerId = -1;
inline constexpr int16_t kNoEpoch = -1;
// Clients never get a higher epoch, so the coordinator can always fence them.
inline constexpr int16_t kLastClientEpoch = INT16_MAX - 1;
// From this transaction.version on, the end of each transaction bumps the epoch (KIP-890).
inline constexpr int16_t kEpochBumpVersion = 2;
inline constexpr size_t kMaxTransactionalIdBytes = INT16_MAX;

struct TransactionMetadata {
  Producer producer;
  int64_t previous_producer_id = kNoProducerId;  // It is the producer id before the latest change of state.
  int64_t next_producer_id = kNoProducerId;      // It is set while the last transaction of a producer id ends.
  int16_t last_epoch = kNoEpoch;                 // It identifies a retried InitProducerId, and is not stored.
  int16_t client_version = 0;                    // It is the transaction.version that the transaction uses.
  TransactionState state = TransactionState::kEmpty;
  int32_t timeout_ms = 0;
  int64_t start_ms = -1;
  int64_t update_ms = -1;
  std::vector<TransactionPartition> partitions;  // They are sorted and distinct.

  bool ongoing() const { return state == TransactionState::kOngoing; }
  bool ending() const { return state == TransactionState::kPrepareCommit || state == TransactionState::kPrepareAbort; }
  bool open() const { return ongoing() || ending(); }
  bool contains(const TransactionPartition& partition) const;
  // Returns the id and epoch that the client uses for its next request.
  Producer client_producer() const;
};

void sort_distinct(std::vector<TransactionPartition>& partitions);

// Calls visit(topic, partitions of that topic) for each topic of a sorted list.
template <class Visit>
void for_each_topic(std::span<const TransactionPartition> partitions, Visit visit) {
  while (!partitions.empty()) {
    size_t count = 1;
    while (count < partitions.size() && partitions[count].topic == partitions[0].topic) ++count;
    visit(std::string_view(partitions[0].topic), partitions.first(count));
    partitions = partitions.subspan(count);
  }
}

// `feature_level` is the finalized transaction.version, which selects the version of the value.
void add_transaction_record(coordinator::RecordBuffer& records, std::string_view id,
                            const TransactionMetadata& metadata, int16_t feature_level);
void add_transaction_tombstone(coordinator::RecordBuffer& records, std::string_view id);

// Both return nullopt for bytes that are no valid record. The id is a view of `key`.
std::optional<std::string_view> read_transaction_key(Bytes key);
std::optional<TransactionMetadata> read_transaction_value(Bytes bytes);

}  // namespace pelton::broker::transaction
