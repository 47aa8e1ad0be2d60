// DeadLetterQueue writes the dead letters of one shard's share partitions to their groups' topics (KIP-1191).
//
// Each share partition with dead letters has a lane, which works in rounds: it reads the source if the group wants
// copies, builds one batch on the worker pool, and produces it. Letters that arrive meanwhile share the next round.
//
// Only its shard uses it. It must be destroyed after the worker pool, and before the shard's partitions and peers.
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "broker/core/common/notices.h"
#include "broker/data/dead_letter/dead_letter_sink.h"
#include "broker/data/partition_client/partition_client.h"
#include "reactor/core/loop.h"

namespace pelton::broker {
class ControllerClient;
class RemoteReader;
}  // namespace pelton::broker

namespace pelton::broker::share {

class DeadLetterQueue final : public DeadLetterSink {
 public:
  DeadLetterQueue(BrokerShard& here, ControllerClient& controller, PeerShard& peers,
                  const Sharded<LocalLeader>& leaders, RemoteReader* remote = nullptr);
  ~DeadLetterQueue();

  void send(DeadLetters letters, Callback done) override;

 private:
  struct Lane;

  void dispatch();
  void start_round(Lane& lane);
  void build(Lane& lane);
  void produce(Lane& lane);
  void finish_round(Lane& lane, proto::ErrorCode error);
  // Fails all letters of the lane and destroys it.
  void fail(Lane& lane, proto::ErrorCode error);
  void report(Callback done, proto::ErrorCode error);

  BrokerShard& here_;
  ControllerClient& controller_;
  RemoteReader* remote_;  // It is null without tiered storage.
  PartitionClient producer_;
  std::map<ShareKey, std::unique_ptr<Lane>> lanes_;
  std::list<Lane*> ready_;  // These lanes wait to start a round.
  size_t letters_ = 0;
  size_t preparing_ = 0;  // It counts the lanes that read their source or build their batch.
  size_t bytes_in_flight_ = 0;
  std::vector<std::pair<Callback, proto::ErrorCode>> results_;
  RepeatedNotice blocked_;
  TurnEnd dispatch_ = TurnEnd::bind<&DeadLetterQueue::dispatch>(this, kPhaseAnswer);
};

}  // namespace pelton::broker::share
