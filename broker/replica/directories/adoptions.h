// Adoptions looks once per second for the marker with which an operator accepts an unverified copy of a replica.
//
// `pelton-cli log adopt` creates the marker, and its removal confirms the adoption. One shard owns the object.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/metadata/replica_sweep.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

struct BrokerShard;

class Adoptions {
 public:
  explicit Adoptions(BrokerShard& here) : here_(here) {}
  ~Adoptions();
  Adoptions(const Adoptions&) = delete;
  Adoptions& operator=(const Adoptions&) = delete;

  // Watches the replica until it is verified or gone.
  void watch(const ReplicaKey& key);
  [[nodiscard]] const std::set<ReplicaKey>& watched() const { return watched_; }

 private:
  void poll();
  void adopt(const ReplicaKey& key);
  void schedule();

  BrokerShard& here_;
  std::set<ReplicaKey> watched_;
  ReplicaSweep sweep_;
  std::vector<std::pair<ReplicaKey, std::string>> markers_;  // The sweep collects their paths.
  bool polling_ = false;
  Timer timer_ = Timer::bind<&Adoptions::poll>(this);
  DeferredWork rest_ = DeferredWork::bind<&Adoptions::poll>(this);
};

}  // namespace pelton::broker
