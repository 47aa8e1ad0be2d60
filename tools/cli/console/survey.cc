#include "tools/cli/console/survey.h"

#include <algorithm>
#include <span>
#include <utility>

#include "tools/cli/operations/cluster_reader.h"
#include "tools/cli/operations/group_reader.h"
#include "tools/cli/rules/cluster_problems.h"

namespace pelton::cli::console {
namespace {

// A user who may not describe the cluster still sees the brokers, but not their log directories.
Expected<ClusterState> read_visible_brokers(client::Admin& admin) {
  auto full = read_brokers(admin, kAllReplicas);
  if (full.error().code() != ErrorCode::kClusterAuthorizationFailed) return full;
  return read_registered_brokers(admin);
}

void collect_sizes(ClusterSurvey& survey) {
  for (const auto& [id, node] : survey.state.brokers) {
    for (const client::LogDirDescription& directory : node.log_dirs) {
      for (const client::StoredReplica& replica : directory.replicas) {
        int64_t& size = survey.sizes[replica.partition];
        size = std::max(size, replica.bytes);
      }
    }
  }
  for (const PartitionState& partition : survey.state.partitions) {
    // The replicas that remain of an offline partition may be incomplete or empty.
    if (!survey.state.is_up(partition.leader)) survey.sizes.erase(partition.id);
  }
}

Error read_offsets(client::Admin& admin, ClusterSurvey& survey) {
  std::vector<TopicPartition> online;
  for (const PartitionState& partition : survey.state.partitions) {
    if (survey.state.is_up(partition.leader)) online.push_back(partition.id);
  }
  auto starts = admin.beginning_offsets(online);
  if (!starts) return starts.error();
  auto ends = admin.end_offsets(online);
  if (!ends) return ends.error();
  survey.ends_time = std::chrono::steady_clock::now();
  survey.starts = std::move(*starts);
  survey.ends = std::move(*ends);
  return {};
}

void add_up(TopicSurvey& topic, const ClusterSurvey& survey, const ClusterSurvey* previous) {
  for (const PartitionState& partition : std::span(survey.state.partitions).subspan(topic.first, topic.partitions)) {
    topic.health = std::min(topic.health, survey.state.health(partition));
    add_part(topic.bytes, number_of(survey.sizes, partition.id));
    const int64_t end = number_of(survey.ends, partition.id);
    add_part(topic.records, end < 0 ? -1 : end - number_of(survey.starts, partition.id));
    if (end < 0 || previous == nullptr || previous->ends.empty()) {
      topic.rate = -1;
    } else if (const int64_t before = number_of(previous->ends, partition.id); before >= 0 && before <= end) {
      const std::chrono::duration<double> elapsed = survey.ends_time - previous->ends_time;
      add_part(topic.rate, static_cast<double>(end - before) / elapsed.count());
    }
  }
}

// If this fails, the lag stays unknown.
void read_online_lag(client::Admin& admin, LagTimer& timer, const ClusterSurvey& cluster,
                     std::span<GroupProgress> groups) {
  read_lag(admin, groups, [&](const TopicPartition& partition) { return cluster.ends.contains(partition); });
  const Error error = timer.read(admin, groups);
  for (GroupProgress& group : groups) group.times_error = error;
}

}  // namespace

int64_t number_of(const PartitionNumbers& numbers, const TopicPartition& partition) {
  const auto found = numbers.find(partition);
  return found == numbers.end() ? -1 : found->second;
}

Expected<ClusterSurvey> survey_cluster(client::Admin& admin, const ClusterSurvey* previous) {
  auto brokers = read_visible_brokers(admin);
  if (!brokers) return brokers.error();
  auto topics = admin.list_topics();
  if (!topics) return topics.error();
  ClusterSurvey survey;
  ClusterState& state = survey.state = std::move(*brokers);
  for (size_t first = 0; const client::TopicDescription& topic : *topics) {
    survey.topics.push_back({topic.name, topic.internal, first, topic.partitions.size()});
    first += topic.partitions.size();
  }
  add_topics(state, std::move(*topics));
  const Error faults_error = read_faults(admin, state);
  collect_sizes(survey);
  // If this fails, a partition below its minimum ISR is shown as under-replicated.
  read_min_isr(admin, state, [&](const auto& each) { return state.health(each) == Health::kUnderReplicated; });
  const Error offsets_error = read_offsets(admin, survey);
  // This fails for a user who may not describe the cluster, which is no problem of the cluster.
  read_controllers(admin, state);
  survey.problems = cluster_problems(state);
  for (std::string& warning : cluster_warnings(state)) survey.problems.push_back(std::move(warning));
  if (faults_error) survey.problems.push_back("Problems may be missing: " + faults_error.message());
  if (offsets_error) survey.problems.push_back("Offsets are missing: " + offsets_error.message());
  for (TopicSurvey& topic : survey.topics) add_up(topic, survey, previous);
  return survey;
}

Expected<GroupSurveys> survey_groups(client::Admin& admin, LagTimer& timer, const ClusterSurvey& cluster) {
  const auto listings = admin.list_groups();
  if (!listings) return listings.error();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  GroupSurveys groups = read_groups(*listings, [&](GroupProgress& group) -> Error {
    if (std::chrono::steady_clock::now() > deadline) return {ErrorCode::kTimedOut, "the group was not read in time"};
    return group.description.state == "Empty" ? read_progress(admin, group) : read_members_and_progress(admin, group);
  });
  read_online_lag(admin, timer, cluster, groups);
  return groups;
}

GroupProgress survey_group(client::Admin& admin, LagTimer& timer, const ClusterSurvey& cluster, const std::string& id) {
  GroupProgress group;
  group.description.id = id;
  group.error = read_members_and_progress(admin, group);
  read_online_lag(admin, timer, cluster, {&group, 1});
  return group;
}

Expected<BrokerProbe> probe_brokers(client::Admin& admin, const ClusterSurvey* last) {
  const auto no_response = [](const Error& cause) {
    return Error(cause.code(), "no broker responds, so this page is out of date: " + cause.message());
  };
  BrokerIds up;
  if (last != nullptr) {
    for (const auto& [id, node] : last->state.brokers) {
      if (node.up()) up.push_back(id);
    }
  }
  if (up.empty()) {
    const auto listed = admin.list_brokers();
    return listed ? Expected<BrokerProbe>(BrokerProbe()) : no_response(listed.error());
  }
  const auto responses = admin.describe_log_dirs(up, std::vector<TopicPartition>());
  if (!responses) return responses.error();
  BrokerProbe probe{.probed = up.size()};
  for (const auto& [id, response] : *responses) {
    // A denial is a response too.
    if (!response && response.error().code() != ErrorCode::kClusterAuthorizationFailed) probe.silent.push_back(id);
  }
  if (probe.silent.size() == up.size()) return no_response(responses->begin()->second.error());
  return probe;
}

}  // namespace pelton::cli::console
