// IsrSender sends the pending ISR proposals of one shard to the controller, in batches, one request at a time.
//
// It queues only partition ids and reads the proposals when it builds a request, so outdated ones are never sent.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "broker/core/common/notices.h"
#include "broker/network/peer/peer.h"
#include "broker/replica/partition/replica.h"
#include "proto/messages/alter_partition.h"

namespace pelton::broker {

struct IsrCounters;

class IsrSender {
 public:
  IsrSender(BrokerShard& here, PeerShard& peers, IsrCounters& counters);

  void submit(const Partition& partition);

 private:
  using Key = std::pair<Uuid, int32_t>;
  struct Sent {
    IsrVersion version;
    int64_t growth = 0;  // The number of members that the proposal adds to the ISR.
    std::optional<StallRemoval> removal;
  };

  // Returns null unless this broker leads the partition and has a pending proposal.
  [[nodiscard]] Partition* find_pending(const Key& key) const;
  void send();
  void build(proto::AlterPartitionRequest& request, proto::Arena& arena);
  void fill(const IsrState& state, proto::AlterPartitionRequest::PartitionData& row, proto::Arena& arena) const;
  void on_response(const PeerResult<proto::AlterPartitionResponse>& result);
  // Returns false if the proposal must be sent again.
  bool settle(const Key& key, const Sent& sent, const proto::AlterPartitionResponse::PartitionData& row);

  BrokerShard& here_;
  IsrCounters& counters_;
  Peer controller_;
  std::set<Key> queued_;
  std::map<Key, Sent> sent_;
  bool calling_ = false;
  uint64_t backoff_ns_ = 0;
  Timer retry_ = Timer::bind<&IsrSender::send>(this);
  RepeatedNotice rejected_;
};

}  // namespace pelton::broker
