// The additional clients and checks of a tiered run, on a single node or in a cluster. It lives as long as the run.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/tiered/tier_checks.h"
#include "tests/sim/tiered/tiered_trimmer.h"

namespace pelton::sim {

class TieredWorkload {
 public:
  // Starts the clients, the checks and the faults of the context's bucket.
  TieredWorkload(Context& context, std::vector<BrokerProcess*> brokers, std::unique_ptr<TopicAdmin> admin);

  // Returns whether the clients have finished their changes and read their topics to the end.
  bool settled() const;
  // Call when the faults and the clients have stopped. It requires that all uploads and deletions end, and reads the
  // topics again. `run_for` runs the brokers for a duration.
  void verify(const std::function<void(uint64_t)>& run_for);

 private:
  void check();
  int64_t first_kept(const std::string& topic) const;

  Context& context_;
  std::unique_ptr<TopicAdmin> admin_;
  std::deque<TieredTrimmer> trimmers_;
  TierChecks checks_;
};

}  // namespace pelton::sim
