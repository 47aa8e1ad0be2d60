// The rules of the transaction protocol, as pure functions from a state and a call to the next state or an error.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "broker/coordinator/transaction/transaction_metadata.h"
#include "proto/messages/error_code.h"

namespace pelton::broker::transaction {

struct InitCall {
  int32_t timeout_ms = 0;
  std::optional<Producer> expected;  // A producer that recovers from an error sends its current id and epoch.
};

struct AddCall {
  Producer producer;
  int16_t client_version = 0;
  std::vector<TransactionPartition> partitions;
};

struct EndCall {
  Producer producer;
  int16_t client_version = 0;
  bool commit = false;
};

// Aborts the transaction that began at `start_ms`, if it is still ongoing.
struct TimeoutCall {
  Producer producer;
  int64_t start_ms = -1;
};

using Call = std::variant<InitCall, AddCall, EndCall, TimeoutCall>;

struct TransitionInput {
  int64_t now_ms = 0;
  int16_t feature_level = 0;
  int64_t unused_producer_id = kNoProducerId;
};

struct Transition {
  proto::ErrorCode error = proto::ErrorCode::kNone;  // The client gets it after `next`, if any, is committed.
  std::optional<TransactionMetadata> next;
  bool needs_producer_id = false;  // The call has to be decided again with TransitionInput::unused_producer_id.
};

// `current` is null for an unknown id, and is not in a Prepare state.
Transition decide(const TransactionMetadata* current, const Call& call, const TransitionInput& input);

// Returns the state that follows a Prepare state when all markers are committed.
TransactionMetadata completed(const TransactionMetadata& prepared, int64_t now_ms);

// Returns kNone if `producer` may add partitions and write to them.
proto::ErrorCode check_producer(const TransactionMetadata* current, Producer producer);

// Returns the error for a request version that does not know PRODUCER_FENCED.
constexpr proto::ErrorCode without_producer_fenced(proto::ErrorCode error) {
  return error == proto::ErrorCode::kProducerFenced ? proto::ErrorCode::kInvalidProducerEpoch : error;
}

}  // namespace pelton::broker::transaction
