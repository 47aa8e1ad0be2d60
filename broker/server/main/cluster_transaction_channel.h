// The TransactionChannel of one shard of a broker in a cluster.
//
// A call goes to another broker if the catalog names that broker as the leader. All other calls take the local path,
// which also reports partitions that are unknown or have no leader.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "broker/coordinator/transaction/remote_sender.h"
#include "broker/core/shard/metadata_listener.h"
#include "broker/server/main/local_transaction_channel.h"

namespace pelton::broker {

class ClusterTransactionChannel final : public LocalTransactionChannel, public MetadataListener {
 public:
  ClusterTransactionChannel(BrokerShard& here, PeerShard& peers) : LocalTransactionChannel(here), peers_(peers) {}

  void add_partition(coordinator::AddPartition call, coordinator::ErrorCallback done) override;
  void write_markers(const coordinator::Marker& marker, std::vector<coordinator::TransactionPartition> partitions,
                     MarkersCallback done) override;
  // A marker that is not committed in time gets kRequestTimedOut, and may still be committed.
  void serve_markers(const coordinator::Marker& marker, std::vector<coordinator::TransactionPartition> partitions,
                     MarkersCallback done) override;

  void on_catalog_applied(BrokerShard& here) override;

 private:
  using Kind = transaction::RemoteSender::Kind;

  // Returns null unless another broker leads the partition.
  transaction::RemoteSender* sender_for(const coordinator::TransactionPartition& route, Kind kind);

  PeerShard& peers_;
  std::map<std::pair<int32_t, Kind>, transaction::RemoteSender> senders_;
};

}  // namespace pelton::broker
