// The problems of single replicas. Only the replicas that have one are visited.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "broker/api/problems/problem_list.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/core/metadata/replica_sweep.h"

namespace pelton::broker {

struct BrokerShard;
class Partition;

class ReplicaProblems {
 public:
  explicit ReplicaProblems(ProblemList& problems) : problems_(problems) {}

  // Returns true when it has finished with this shard. Otherwise it must be called again in a later step.
  bool visit(const BrokerShard& here, WorkStep& step);
  // Adds the sums of all shards.
  void finish();

 private:
  void check_troubled(Partition& partition);
  void check_eligibility(const BrokerShard& here, const Partition& partition);
  void check_lacking(Partition& partition);

  ProblemList& problems_;
  ReplicaSweep sweep_;
  size_t offline_ = 0;
  std::vector<std::string> offline_examples_;
  size_t unopened_ = 0;
};

// Lists the broker's replicas that do not count as copies because they lack records. Any shard may call it. `done` runs
// later on that shard, and gets no list if the broker is stopping.
void find_incomplete_replicas(BrokerShard& here,
                              std::move_only_function<void(std::optional<std::vector<ReplicaKey>>)> done);

}  // namespace pelton::broker
