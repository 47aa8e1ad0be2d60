// Three real brokers, each on its own simulated machine, and the model controller.
//
// A Cluster is never destroyed: its Report ends the process.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/broker_process.h"
#include "tests/sim/cluster/controller_quorum.h"
#include "tests/sim/tiered/sim_bucket.h"

namespace pelton::broker {
class Partition;
}

namespace pelton::sim {

inline constexpr std::array kBrokerIds = {1, 2, 3};
inline constexpr uint64_t kReplicaLagNs = 2 * kSecond;

inline uint16_t broker_port(int32_t id) { return static_cast<uint16_t>(9'000 + id); }

struct Machine {
  Machine(World& world, SimNetwork& network, int32_t broker_id, int shards, bool fast_failover, SimBucket* bucket);

  const int32_t id;  // It is the broker id and the MachineId.
  const bool has_two_directories;
  SimDisk disk;
  BrokerProcess process;
};

class Cluster {
 public:
  // Returns when all brokers serve clients.
  Cluster(uint64_t seed, bool verbose, bool with_fast_failover = false, bool with_tiering = false,
          TierFault planted = TierFault::kNone);

  const bool fast_failover;
  const bool tiered;
  World world;
  Report report;
  SimBucket bucket;
  SimNetwork network{world};
  QuorumLog log{world};
  ModelController controller{world, report, log};
  ControllerQuorum quorum{world, network, report, log, controller};

  Machine& machine(int32_t id) { return machines_.at(static_cast<size_t>(id - 1)); }
  int32_t any_broker() { return kBrokerIds[world.below(kBrokerIds.size())]; }
  std::vector<Route> partitions() const;
  std::vector<BrokerProcess*> processes();
  // Returns null unless the broker runs and has an open, healthy log of the partition.
  broker::Partition* replica(int32_t id, const Route& route);
  // The broker has to run, and to know the partition.
  broker::BrokerShard& shard_of(int32_t id, const Route& route);
  // Describes a broker or partition that is not fully replicating, or returns an empty text.
  std::string degradation();

  // None of the following functions may be called from an event of the World.
  Result<void, std::string> try_start(int32_t id);
  void start(int32_t id);
  // A power loss also affects a broker that is not running.
  void crash(int32_t id, CrashKind kind);

  // These work on a broker's files, as an operator would. The first returns an empty path if there are none.
  std::string log_directory(int32_t id, const Route& route);
  std::vector<int64_t> segments(int32_t id, const Route& route);
  void remove_segment(int32_t id, const Route& route, int64_t base_offset, bool only_log_file = false);
  void adopt(int32_t id, const Route& route);
  // Does on the broker what `pelton-cli partition hand-over` requests.
  proto::ErrorCode hand_over(int32_t id, const Route& route);

  void run_for(uint64_t duration_ns);
  // Makes the run_for() in progress return at this time at the latest. An event or a broker may call it.
  void end_run_by(uint64_t time_ns) { run_end_ns_ = std::min(run_end_ns_, time_ns); }
  // These run the cluster, and fail the run if the condition does not come true.
  void await(const std::string& what, const std::function<bool()>& done);
  void await_none(const std::function<std::string()>& obstacle);
  void await_healthy() {
    await_none([this] { return degradation(); });
  }

 private:
  std::deque<Machine> machines_;
  uint64_t run_end_ns_ = 0;
};

}  // namespace pelton::sim
