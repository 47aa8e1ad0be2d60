// MarkerWriter appends the markers that end transactions to the partitions of one shard.
//
// A commit marker is reported when it is committed. An abort marker is reported when it is synced, on every topic. If a
// power loss could remove it after the coordinator has moved on, the producer's next commit would publish the aborted
// records.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/core/shard/transaction_channel.h"
#include "broker/data/produce/marker_history.h"
#include "broker/replica/partition/partition.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::broker {

class TransactionVerifier;
struct BrokerShard;
struct PendingMarker;

class MarkerWriter {
 public:
  MarkerWriter(BrokerShard& here, TransactionVerifier& verifier);
  ~MarkerWriter();
  MarkerWriter(const MarkerWriter&) = delete;
  MarkerWriter& operator=(const MarkerWriter&) = delete;

  // `done` may run inside the call. With `expected`, the marker is appended only if the log's state of the producer is
  // still the same, and the result is kConcurrentTransactions otherwise.
  void write(Partition& partition, const coordinator::Marker& marker, coordinator::ErrorCallback done,
             std::optional<storage::ActiveProducer> expected = std::nullopt);
  // Appends the marker inside the call, and returns the error of that append. The end of the log must be in memory.
  proto::ErrorCode append_now(Partition& partition, const coordinator::Marker& marker);

  // Returns the result of a numbered marker that must not be appended, because it could end a later transaction.
  [[nodiscard]] std::optional<proto::ErrorCode> result_without_write(const Partition& partition,
                                                                     const coordinator::Marker& marker) const;
  // Add each numbered marker before its success is reported.
  MarkerHistory& history() { return history_; }

 private:
  PendingMarker& add(Partition& partition, const coordinator::Marker& marker);

  BrokerShard& here_;
  TransactionVerifier& verifier_;
  MarkerHistory history_;
  IntrusiveList<PendingMarker, MarkerWriter> pending_;  // The list owns its elements.
};

// Returns the marker that aborts the producer's open transaction without fencing the producer or its coordinator.
coordinator::Marker abort_marker_for(const storage::ActiveProducer& producer);

}  // namespace pelton::broker
