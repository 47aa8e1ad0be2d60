// ShardPause: holds every other event loop while kCatalogShard performs a step of the startup.
//
// A member of a cluster needs running loops to learn its partitions. The pause lets it then use the same blocking code
// as a single node, whose loops have not started at that point. It outlives the event loops.
#pragma once

#include <barrier>
#include <functional>
#include <memory>
#include <vector>

#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

using ShardWork = std::function<void(BrokerShard&)>;

class ShardPause {
 public:
  // Without threads, the other loops cannot run during a call anyway, and nothing waits.
  ShardPause(const std::vector<std::unique_ptr<BrokerShard>>& shards, bool has_threads);

  // Runs `step`, which may use the state of every shard but must start no operation on another shard's Io.
  void during(const std::function<void()>& step);
  // Runs `work` on the thread of each shard and waits for all of them. Only a step may call this.
  void on_each_shard(const ShardWork& work);

 private:
  void park(Shard& shard);

  const std::vector<std::unique_ptr<BrokerShard>>& shards_;
  bool has_threads_;
  std::vector<Message> messages_;
  std::barrier<> barrier_;
  const ShardWork* work_ = nullptr;  // If it is null when the barrier opens, the loops continue.
};

}  // namespace pelton::broker
