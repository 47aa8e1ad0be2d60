// PartitionClient lets the broker itself write to and read from any partition of the cluster. It reaches a leader on
// this broker with a call to its shard, and another broker with Produce, Fetch and ListOffsets requests.
//
// Each user has its own client on each shard, and thus its own connections, so that a stuck partition delays no other
// user. A client must live until the event loops have ended, and be destroyed before the shard's peers. It never
// repeats a call, and its user bounds the calls in flight.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/sharded.h"
#include "broker/network/peer/peer.h"
#include "proto/messages/error_code.h"

namespace pelton::broker {

class LocalLeader;

class PartitionClient {
 public:
  struct Outcome {
    proto::ErrorCode error = proto::ErrorCode::kNone;
    int64_t offset = -1;           // Only list_offset() sets it.
    std::vector<uint8_t> batches;  // Only read() sets them. They are not validated, and the last one may be cut short.
  };
  // It runs once on the client's shard, and never inside the call.
  using Callback = std::move_only_function<void(const Outcome&)>;

  // The values are the special timestamps of ListOffsets.
  enum class Position : int8_t { kHighWatermark = -1, kLogStart = -2 };
  struct OffsetQuery {
    Position position = Position::kHighWatermark;
    int32_t leader_epoch = -1;     // Unless it is -1, another broker must lead in this epoch.
    bool wait_until_open = false;  // Otherwise an unopened log of this broker gives a retriable error.
  };

  PartitionClient(BrokerShard& here, PeerShard& peers, const Sharded<LocalLeader>& leaders)
      : here_(here), peers_(peers), leaders_(leaders) {}

  // Writes as a producer with acks=all would. The batch must follow the topic's rules (prepare.h).
  void produce(const TopicInfo& topic, const PartitionInfo& partition, std::vector<uint8_t> batch, Callback done);
  // Reads below the high watermark, from a topic that is not tiered. The first batch is whole, even beyond `max_bytes`.
  void read(const TopicInfo& topic, const PartitionInfo& partition, int64_t offset, int32_t max_bytes, Callback done);
  // The queries for another broker share a request until it is sent.
  void list_offset(const TopicInfo& topic, const PartitionInfo& partition, OffsetQuery query, Callback done);

 private:
  class OffsetRequest;

  // Returns null unless another broker leads the partition and the queue of its connection has room.
  Peer* find_peer(const PartitionInfo& partition);
  // Runs work(LocalLeader&, CallReply<Outcome>) on the leader's shard, or reports kLeaderNotAvailable unless this
  // broker leads the partition.
  template <class Work>
  void call_locally(const PartitionInfo& partition, Work work, Callback done);

  BrokerShard& here_;
  PeerShard& peers_;
  const Sharded<LocalLeader>& leaders_;
  // The keys are broker ids.
  std::map<int32_t, Peer> brokers_;
  std::map<int32_t, std::shared_ptr<OffsetRequest>> offset_requests_;
};

}  // namespace pelton::broker
