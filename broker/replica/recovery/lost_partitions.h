// LostPartitions lets an empty replica lead a partition of which no broker has a copy, if the topic has
// unclean.leader.election.enable=true. One shard owns it. It has no timer while no such partition can exist.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "broker/core/metadata/replica_sweep.h"
#include "broker/replica/recovery/copy_acceptor.h"
#include "broker/replica/recovery/copy_queries.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class LostPartitions {
 public:
  LostPartitions(BrokerShard& here, PeerShard& peers, CopyQueries& queries, CopyAcceptor& acceptor)
      : here_(here), peers_(peers), queries_(queries), acceptor_(acceptor) {}

  // Call it when the partition's metadata or log has changed.
  void watch(Partition& partition);
  void stop() { controller_.reset(); }

 private:
  struct Watched {
    int32_t partition_epoch = -1;
    std::unique_ptr<CopySurvey> survey;
  };

  [[nodiscard]] bool may_be_lost(Partition& partition) const;
  void check();
  void advance(Partition& partition, Watched& watched);
  void request_default(const std::string& topic);

  BrokerShard& here_;
  PeerShard& peers_;
  CopyQueries& queries_;
  CopyAcceptor& acceptor_;
  std::map<ReplicaKey, Watched> watched_;
  ReplicaSweep sweep_;
  std::unique_ptr<Peer> controller_;
  bool allowed_by_default_ = false;
  uint64_t next_request_ns_ = 0;
  Timer timer_ = Timer::bind<&LostPartitions::check>(this);
  DeferredWork rest_ = DeferredWork::bind<&LostPartitions::check>(this);
};

}  // namespace pelton::broker
