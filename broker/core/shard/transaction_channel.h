// The calls between transaction coordinators and the partitions that take part in transactions.
//
// Each call corresponds to a request between Apache Kafka brokers and carries only values, so the other side may be
// another shard or another broker. Each shard has its own channel. A callback runs once, on the calling shard and
// never inside the call. It may outlive its caller, and is dropped if the event loop ends first.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "proto/messages/error_code.h"

namespace pelton::broker::coordinator {

using ErrorCallback = std::move_only_function<void(proto::ErrorCode error)>;

struct TransactionPartition {
  std::string topic;
  int32_t index = 0;

  friend auto operator<=>(const TransactionPartition&, const TransactionPartition&) = default;
};

// AddPartitionsToTxn, as the leader of a partition sends it before the first batch of a transaction.
struct AddPartition {
  std::string transactional_id;
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
  TransactionPartition partition;
  bool verify_only = false;  // A client of the older protocol has added the partition itself.
};

// The marker that ends a transaction in a partition.
struct Marker {
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
  int32_t coordinator_epoch = -1;
  int16_t transaction_version = 0;
  bool commit = false;
  // The remaining fields keep a late copy from ending a later transaction with the same producer epoch.
  bool repeated = false;      // An earlier attempt may still be on its way.
  int32_t leader_epoch = -1;  // The partition takes a numbered marker only in this epoch. The channel sets it.
  int64_t sequence = -1;      // Within a coordinator epoch, it rises with each transaction of the producer.

  [[nodiscard]] bool numbered() const { return sequence >= 0; }

  friend bool operator==(const Marker&, const Marker&) = default;
};

// What a coordinator knows about the transaction of one producer id (ListTransactions and DescribeTransactions).
struct TransactionStatus {
  enum class Phase : uint8_t { kIdle, kOngoing, kEnding, kCommitted, kAborted };

  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
  Phase phase = Phase::kIdle;
  int16_t transaction_version = 0;  // The protocol version of the client that ran the last transaction.
  std::vector<TransactionPartition> partitions;
};

class TransactionChannel {
 public:
  // Receives one error for each partition, in the order of the call.
  using MarkersCallback = std::move_only_function<void(std::vector<proto::ErrorCode> errors)>;
  // With kNone, no coordinator knows a producer id that is absent from `found`.
  using StatusCallback = std::move_only_function<void(proto::ErrorCode error, std::vector<TransactionStatus> found)>;
  using ProducerIdCallback = std::move_only_function<void(proto::ErrorCode error, int64_t producer_id)>;

  // The callback receives the coordinator's error. The caller translates it for its client.
  virtual void add_partition(AddPartition call, ErrorCallback done) = 0;
  // Reports each marker when it is committed. Markers for __consumer_offsets go through the group coordinator.
  virtual void write_markers(const Marker& marker, std::vector<TransactionPartition> partitions,
                             MarkersCallback done) = 0;
  // Serves WriteTxnMarkers. It is like write_markers(), but never passes a marker on to another broker.
  virtual void serve_markers(const Marker& marker, std::vector<TransactionPartition> partitions, MarkersCallback done) {
    write_markers(marker, std::move(partitions), std::move(done));
  }
  // Asks every coordinator. The call fails if one of them is not loaded, and always fails in a cluster.
  virtual void find_transactions(std::vector<int64_t> producer_ids, StatusCallback done) = 0;
  // Provides a producer id that has never been used.
  virtual void next_producer_id(ProducerIdCallback done) = 0;

 protected:
  ~TransactionChannel() = default;
};

}  // namespace pelton::broker::coordinator
