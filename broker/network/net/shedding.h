// Shedding: closes the connections that rank lowest (stall.h), over all shards: asks every shard for its
// candidates, picks the lowest of all, and has those closed.
//
// Owner shard: that of ConnectionLimits, its owner. One round at a time; a round chooses among at most
// kMostAtOnce candidates a shard, more takes more rounds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/sharded.h"
#include "broker/network/net/stall.h"
#include "reactor/core/shard.h"

namespace pelton::broker {

class ConnectionSet;

class Shedding {
 public:
  static constexpr size_t kMostAtOnce = 256;
  // closed: how many connections were asked to end.
  using Done = void (*)(void* owner, size_t closed);

  Shedding(BrokerShard& here, const Sharded<ConnectionSet>& connections, void* owner, Done done);

  bool running() const { return away_ > 0; }
  // Not while one runs. It closes at most `count` of the connections that the filter accepts.
  void start(size_t count, ShedFilter filter);

 private:
  struct Visit {
    Visit(Shedding& shedding, ShardId its_shard);
    void arrived(Shard& there);
    void back(Shard& here);

    Shedding& all;
    ShardId shard;
    bool closes = false;             // else it looks
    size_t count = 0;                // to close
    std::vector<ShedRank> ranks;     // of the candidates, the lowest first
    Message go;
    Message come;
  };

  void one_is_back();
  void pick();
  void send(bool closes);

  BrokerShard& here_;
  const Sharded<ConnectionSet>& connections_;
  void* owner_;
  Done done_;
  std::vector<std::unique_ptr<Visit>> visits_;
  size_t away_ = 0;
  bool closing_ = false;
  // Of this round; not changed while visits are away.
  size_t count_ = 0;
  ShedFilter filter_;
};

}  // namespace pelton::broker
