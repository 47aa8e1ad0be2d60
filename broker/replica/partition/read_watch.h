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
  // Reports the replicas of all shards that have one of these segment descriptors as hanging, or else as damaged.
  void report(std::span<const FileFd> files, bool hanging);

 private:
  void check();
  void receive(Shard& from, std::span<const FileFd> files, bool hanging);
  void find_replicas(Shard& shard);

  BrokerShard& here_;
  Timer timer_ = Timer::bind<&ReadWatch::check>(this);
  std::mutex mutex_;
  // The mutex guards these two. One of them is not empty while find_ is in flight.
  std::vector<FileFd> hanging_;
  std::vector<FileFd> failed_;
  Message find_ = Message::bind<&ReadWatch::find_replicas>(this);
};

}  // namespace pelton::broker
