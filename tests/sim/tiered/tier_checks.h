// TierChecks compares the brokers' logs and remote metadata with the bucket. It finds a loss before a client does.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/sim/broker_process.h"
#include "tests/sim/tiered/sim_bucket.h"

namespace pelton::broker {
class Partition;
}

namespace pelton::sim {

class TierChecks {
 public:
  // It returns the first offset that every replica of a tiered topic must still serve.
  using FirstKept = std::function<int64_t(const std::string& topic)>;

  TierChecks(SimBucket& bucket, std::vector<BrokerProcess*> brokers, FirstKept first_kept)
      : bucket_(bucket), brokers_(std::move(brokers)), first_kept_(std::move(first_kept)) {}

  // These return an empty text if they find nothing. The first one describes a state that must never occur.
  std::string violation();
  // This one describes an upload or a deletion that healthy, idle brokers still have to do.
  std::string unfinished_work();

 private:
  std::string check_shard(BrokerProcess& process, ShardId id);
  std::string check_replica(broker::Partition& replica);

  SimBucket& bucket_;
  std::vector<BrokerProcess*> brokers_;
  FirstKept first_kept_;
  // It holds the tallied part of each counter, by broker, startup, shard and kind.
  std::map<std::tuple<int32_t, uint64_t, ShardId, Fault>, uint64_t> tallied_;
};

}  // namespace pelton::sim
