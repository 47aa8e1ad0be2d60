// ReadWatch finds the replicas whose files fail or hang when they are read.
//
// The shard that sends a file to a client knows only its descriptor, and seldom owns the replica. Every shard therefore
// looks for a reported descriptor among its logs, which happens only while a disk is at fault.
#pragma once

#include <mutex>
#include <span>
#include <vector>

#include "reactor/core/shard.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

struct BrokerShard;

class ReadWatch {
 public:
  explicit ReadWatch(BrokerShard& here) : here_(here) {}

  // Begins to look for reads of this shard that hang.
  void start();
  // Reports the replicas of all shards that have one of these segment descriptors as unreadable.
  void report(std::span<const FileFd> files);

 private:
  void check();
  void receive(Shard& from, std::span<const FileFd> files);
  void find_replicas(Shard& shard);

  BrokerShard& here_;
  Timer timer_ = Timer::bind<&ReadWatch::check>(this);
  std::mutex mutex_;
  std::vector<FileFd> reported_;  // The mutex guards it. It is not empty while find_ is in flight.
  Message find_ = Message::bind<&ReadWatch::find_replicas>(this);
};

}  // namespace pelton::broker
