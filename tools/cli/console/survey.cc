#include "tools/cli/console/survey.h"

#include <fmt/format.h>

#include <array>
#include <atomic>
#include <span>
#include <thread>
#include <utility>

#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli::console {
namespace {

// A user who may not describe the cluster still sees the brokers, but not their log directories.
Expected<ClusterState> read_visible_brokers(client::Admin& admin) {
  auto full = read_brokers(admin, kAllReplicas);
  if (full.error().code() != ErrorCode::kClusterAuthorizationFailed) return full;
  const auto description = admin.describe_cluster();
  if (!description) return description.error();
  ClusterState state;
  state.id = description->id;
  for (const client::BrokerDescription& each : description->brokers) {
    state.brokers[each.id] = {address_text(each.host, each.port), each.rack, each.fenced ? "it is fenced" : ""};
  }
  return state;
}

void inspect_brokers(ClusterSurvey& survey) {
  for (auto& [id, node] : survey.state.brokers) {
    if (!node.up()) survey.problems.push_back(fmt::format("Broker {} is down: {}.", id, node.down_reason));
    for (const client::LogDirDescription& directory : node.log_dirs) {
      if (!directory.online) {
        survey.problems.push_back(fmt::format("Directory {} of broker {} is offline.", directory.path, id));
      }
      for (const client::StoredReplica& replica : directory.replicas) {
        int64_t& size = survey.sizes[replica.partition];
        size = std::max(size, replica.bytes);
      }
    }
  }
}

// A single node, a cluster with ZooKeeper and a user without permission get errors that are not retriable.
void inspect_controllers(client::Admin& admin, ClusterSurvey& survey) {
  constexpr int64_t kSilentMs = 10'000;
  const auto quorum = admin.describe_quorum();
  if (quorum.error().retriable()) survey.problems.push_back("No controller responds: " + quorum.error().message());
  if (!quorum) return;
  int64_t now_ms = 0;
  for (const client::QuorumVoter& voter : quorum->voters) now_ms = std::max(now_ms, voter.last_fetch_ms);
  for (const client::QuorumVoter& voter : quorum->voters) {
    if (voter.id == quorum->leader || voter.last_fetch_ms >= now_ms - kSilentMs) continue;
    survey.problems.push_back(fmt::format("Controller {} is down.", voter.id));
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
    add_known(topic.bytes, number_of(survey.sizes, partition.id));
    const int64_t end = number_of(survey.ends, partition.id);
    if (end < 0) continue;
    add_known(topic.records, end - number_of(survey.starts, partition.id));
    const int64_t before = previous != nullptr ? number_of(previous->ends, partition.id) : -1;
    if (before < 0) continue;
    const std::chrono::duration<double> elapsed = survey.ends_time - previous->ends_time;
    add_known(topic.rate, static_cast<double>(end - before) / elapsed.count());
  }
}

Error read_group(client::Admin& admin, GroupSurvey& group) {
  client::GroupDescription& description = group.description;
  if (description.state != "Empty") {
    auto described = admin.describe_group(description.id);
    if (!described) return described.error();
    description = std::move(*described);
  }
  for (const client::GroupMember& member : description.members) {
    for (const TopicPartition& partition : member.assignment) group.progress.try_emplace(partition);
  }
  if (description.type == "share") {
    const auto starts = admin.share_group_offsets(description.id);
    if (!starts) return starts.error();
    for (const auto& [partition, start] : *starts) group.progress[partition] = {start.start_offset, -1, start.lag};
    return {};
  }
  const auto commits = admin.group_offsets(description.id);
  if (!commits) return commits.error();
  for (const auto& [partition, commit] : *commits) group.progress[partition].committed = commit.offset;
  return {};
}

// The end offsets of the cluster's survey are older than the commits and would hide lag, so they are read again.
void read_lag(client::Admin& admin, const ClusterSurvey& cluster, std::span<GroupSurvey> groups) {
  std::vector<TopicPartition> online;
  for (const GroupSurvey& group : groups) {
    for (const auto& entry : group.progress) {
      if (cluster.ends.contains(entry.first)) online.push_back(entry.first);
    }
  }
  const auto ends = admin.end_offsets(online);
  if (!ends) return;
  for (GroupSurvey& group : groups) {
    for (auto& [partition, progress] : group.progress) {
      progress.end = number_of(*ends, partition);
      if (group.description.type == "share" || progress.end < 0 || progress.committed < 0) continue;
      progress.lag = std::max<int64_t>(progress.end - progress.committed, 0);
    }
  }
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
  for (client::TopicDescription& topic : *topics) {
    survey.topics.push_back({topic.name, topic.internal, state.partitions.size(), topic.partitions.size()});
    for (client::PartitionInfo& info : topic.partitions) {
      for (int32_t id : info.replicas) state.brokers.try_emplace(id);
      state.partitions.push_back(
          {{topic.name, info.partition}, info.leader, std::move(info.replicas), std::move(info.in_sync_replicas)});
    }
  }
  inspect_brokers(survey);
  inspect_controllers(admin, survey);
  // If this fails, a partition below its minimum ISR is shown as under-replicated.
  read_min_isr(admin, state, [&](const auto& each) { return state.health(each) == Health::kUnderReplicated; });
  if (Error error = read_offsets(admin, survey)) survey.problems.push_back("Offsets are missing: " + error.message());
  for (TopicSurvey& topic : survey.topics) add_up(topic, survey, previous);
  return survey;
}

Expected<GroupSurveys> survey_groups(client::Admin& admin, const ClusterSurvey& cluster) {
  const auto listings = admin.list_groups();
  if (!listings) return listings.error();
  GroupSurveys groups(listings->size());
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  std::atomic<size_t> next = 0;
  auto read_some = [&] {
    for (size_t index = next++; index < groups.size(); index = next++) {
      const client::GroupListing& listing = (*listings)[index];
      GroupSurvey& group = groups[index];
      group.description = {listing.id, listing.state, -1, {}, listing.type};
      const bool late = std::chrono::steady_clock::now() > deadline;
      group.error = late ? Error(ErrorCode::kTimedOut, "the group was not read in time") : read_group(admin, group);
    }
  };
  // Each group takes several round trips, which these threads overlap.
  std::array<std::thread, 8> readers;
  for (std::thread& reader : readers) reader = std::thread(read_some);
  for (std::thread& reader : readers) reader.join();
  read_lag(admin, cluster, groups);
  return groups;
}

GroupSurvey survey_group(client::Admin& admin, const ClusterSurvey& cluster, const std::string& id) {
  GroupSurvey group;
  group.description.id = id;
  group.error = read_group(admin, group);
  read_lag(admin, cluster, {&group, 1});
  return group;
}

}  // namespace pelton::cli::console
