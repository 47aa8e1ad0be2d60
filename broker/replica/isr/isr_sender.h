// IsrSender sends the pending ISR proposals of one shard to the controller, in batches, one request at a time.
//
// It queues only partition ids and reads the proposals when it builds a request, so outdated ones are never sent.
//
// A request has up to 1,000 partitions. The leader reacts to the response as follows:
// - After a success, it adopts the ISR and ignores older metadata. If newer metadata arrived first, it ignores the
//   response.
// - After INELIGIBLE_REPLICA or OPERATION_NOT_ATTEMPTED, it drops the proposal and creates none for 200 ms.
//   If an earlier attempt to add a member got no response, it withdraws the proposal first.
// - After INVALID_UPDATE_VERSION, FENCED_LEADER_EPOCH, NEW_LEADER_ELECTED, INVALID_REQUEST or an unknown topic, the
//   proposal stays pending until the partition's metadata changes, because an earlier attempt may have succeeded.
// - After any other error, or without a response, the request is repeated with a backoff from 50 ms to 1 s.
//
// An attempt without a response can still reach the controller, which accepts it if the follower is eligible again. A
// withdrawal proposes the committed ISR in another order. That raises the partition epoch, so the late attempt fails.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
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
  // An attempt to add a member at this version has got no response.
  struct Unanswered {
    IsrVersion version;
    bool withdrawing = false;
  };

  // Returns null unless this broker leads the partition and has a pending proposal.
  [[nodiscard]] Partition* find_pending(const Key& key) const;
  void send();
  void build(proto::AlterPartitionRequest& request, proto::Arena& arena);
  void fill(IsrVersion version, std::span<const IsrMember> members, proto::AlterPartitionRequest::PartitionData& row,
            proto::Arena& arena) const;
  [[nodiscard]] bool is_withdrawing(const Key& key, IsrVersion version) const;
  // Returns whether the rejected proposal must be withdrawn before it is dropped.
  bool begin_withdrawal(const Key& key, IsrVersion version, proto::ErrorCode error);
  void on_response(const PeerResult<proto::AlterPartitionResponse>& result);
  // Returns false if the proposal must be sent again.
  bool settle(const Key& key, const Sent& sent, const proto::AlterPartitionResponse::PartitionData& row);

  BrokerShard& here_;
  IsrCounters& counters_;
  Peer controller_;
  std::set<Key> queued_;
  std::map<Key, Sent> sent_;
  std::map<Key, Unanswered> unanswered_;  // Each key is also queued or sent.
  bool calling_ = false;
  uint64_t backoff_ns_ = 0;
  Timer retry_ = Timer::bind<&IsrSender::send>(this);
  RepeatedNotice rejected_;
};

}  // namespace pelton::broker
