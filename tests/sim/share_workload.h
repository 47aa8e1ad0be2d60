// The share groups of a run, on a single node or in a cluster: one group for each isolation level, with drawn settings,
// their members and their verifier.
//
// The Simulation or the cluster's Workload owns it for the whole run. The members never stop.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/client/share_admin.h"
#include "tests/sim/client/share_consumer.h"
#include "tests/sim/client/share_verifier.h"

namespace pelton::sim {

// Each planted fault makes the broker do something other than the model expects.
enum class ShareFault : uint8_t { kNone, kLostAccepts, kSkippedRecords, kAbortedRecords, kNoDeadLetters };

// Only every fourth seed has share groups, which limits the cost of a range of seeds.
inline bool has_share_groups(uint64_t seed, ShareFault fault) { return seed % 4 == 3 || fault != ShareFault::kNone; }

// Adds the broker settings for share groups. The intervals are short, so that snapshots and pruning meet crashes.
void add_share_overrides(std::vector<std::string>& overrides);

class ShareWorkload {
 public:
  // These are the subscriptions of the read_uncommitted and the read_committed group.
  struct Topics {
    std::vector<ShareTopicSpec> uncommitted;
    std::vector<ShareTopicSpec> committed;
  };

  ShareWorkload(Context& context, const Topics& topics, const LeaderTerm& leader_term, ShareFault fault);

  const GroupConfigs& group_configs() const { return configs_; }
  // Call when the brokers have the group configs and the dead-letter topic.
  void start();
  Client& verifier() { return verifier_; }
  std::string summary() const;

 private:
  void draw_settings(ShareGroupSpec& group, ShareFault fault);

  Context& context_;
  std::array<ShareGroupSpec, 2> groups_;
  GroupConfigs configs_;
  ShareTopics topics_;
  std::vector<std::unique_ptr<Client>> clients_;
  ShareVerifier verifier_{context_, groups_, topics_};
};

}  // namespace pelton::sim
