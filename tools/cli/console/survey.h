// Reads the state that the console lists. A number is -1 if it is unknown, because a broker is down or the user lacks
// a permission.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/base/command.h"
#include "tools/cli/operations/lag_timer.h"
#include "tools/cli/rules/cluster_state.h"
#include "tools/cli/rules/group_lag.h"

namespace pelton::cli::console {

using client::TopicPartition;

int64_t number_of(const PartitionNumbers& numbers, const TopicPartition& partition);

// A total is unknown if any part is, because the sum of the other parts would pass for the whole.
template <class Number>
void add_part(double& total, Number part) {
  total = total < 0 || part < 0 ? -1 : total + static_cast<double>(part);
}

struct TopicSurvey {
  std::string name;
  bool internal = false;
  size_t first = 0;  // It is the index of the topic's first partition in the ClusterState.
  size_t partitions = 0;
  Health health = Health::kHealthy;
  double bytes = 0;  // Each partition counts with its largest replica.
  double records = 0;
  double rate = 0;  // It is the growth of the end offsets per second since the previous survey.
};

struct ClusterSurvey {
  ClusterState state;
  std::vector<TopicSurvey> topics;
  PartitionNumbers starts, ends, sizes;
  std::chrono::steady_clock::time_point ends_time;
  std::vector<std::string> problems;
};

struct BrokerProbe {
  size_t probed = 0;
  BrokerIds silent;
};

using GroupSurveys = std::vector<GroupProgress>;

Expected<ClusterSurvey> survey_cluster(client::Admin& admin, const ClusterSurvey* previous);
Expected<GroupSurveys> survey_groups(client::Admin& admin, LagTimer& timer, const ClusterSurvey& cluster);
GroupProgress survey_group(client::Admin& admin, LagTimer& timer, const ClusterSurvey& cluster, const std::string& id);
// Sends a small request to each broker that was up in `last`, which may be null. It fails if no broker responds.
Expected<BrokerProbe> probe_brokers(client::Admin& admin, const ClusterSurvey* last);

}  // namespace pelton::cli::console
