// The command partition hand-over. It changes no list of replicas, so no cordon and no reassignment is in its way.
#include <fmt/format.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tools/cli/base/confirm.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/cluster_commands.h"
#include "tools/cli/cluster/partition_selection.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

Error handover_obstacle(const ClusterState& cluster, const PartitionState& partition) {
  if (!cluster.is_up(partition.leader)) {
    return {ErrorCode::kLeaderNotAvailable, "it has no running leader; see 'pelton-cli cluster status'"};
  }
  if (!without_ids(cluster.live_isr(partition), {partition.leader}).empty()) return {};
  return {ErrorCode::kLeaderNotAvailable, "no other replica is in sync; start or add one, and repeat the command"};
}

std::string handover_table(const ClusterState& cluster, const PartitionList& partitions) {
  TableRows rows = {{"PARTITION", "LEADER", "SUCCESSORS"}};
  for (const PartitionState* each : partitions) {
    rows.push_back({partition_label(each->id), std::to_string(each->leader),
                    ids_text(without_ids(cluster.live_isr(*each), {each->leader}))});
  }
  return table(std::move(rows));
}

// The controller chooses the successor. An incomplete one may still be the way out, because it can lack other records.
void warn_of_incomplete_successors(client::Admin& admin, ClusterState& cluster, const PartitionList& partitions) {
  const std::set<const PartitionState*> wanted(partitions.begin(), partitions.end());
  if (const Error error = read_copies(admin, cluster, [&](const auto& each) { return wanted.contains(&each); })) {
    report("warning: cannot check whether the successors are complete: " + error.message());
  }
  for (const PartitionState* partition : partitions) {
    for (const int32_t id : without_ids(cluster.lacking(*partition), {partition->leader})) {
      report(
          fmt::format("warning: the replica of {} on broker {} has missing or damaged records; if it becomes the "
                      "leader, their readers may wait until its repair",
                      partition_label(partition->id), id));
    }
  }
}

// A request is not repeated, because the broker may have become the leader again.
Error request_handovers(client::Admin& admin, const PartitionList& partitions, client::PartitionErrors& errors) {
  std::map<int32_t, std::vector<client::TopicPartition>> by_leader;
  for (const PartitionState* partition : partitions) by_leader[partition->leader].push_back(partition->id);
  for (const auto& [leader, ids] : by_leader) {
    const auto refused = admin.hand_over(leader, ids);
    for (const client::TopicPartition& id : ids) {
      if (refused && !refused->contains(id)) continue;
      Error error = refused ? refused->at(id) : refused.error();
      if (error.code() == ErrorCode::kClusterAuthorizationFailed) return explain_denial(error, "Alter on the cluster");
      if (error.code() == ErrorCode::kUnsupportedVersion) {
        error = Error(error.code(), fmt::format("broker {} is Apache Kafka; put another replica first with "
                                                "'pelton-cli partition reassign {} --replicas ID,... --execute'",
                                                leader, partition_argument(id)));
      }
      errors[id] = std::move(error);
    }
  }
  return {};
}

Error await_successors(client::Admin& admin, PartitionList waiting, client::PartitionErrors& errors) {
  std::erase_if(waiting, [&](const PartitionState* each) { return errors.contains(each->id); });
  const auto deadline = std::chrono::steady_clock::now() + kMaxOutage;
  while (!waiting.empty() && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(kWaitSlice);
    std::set<std::string> names;
    for (const PartitionState* each : waiting) names.insert(each->id.topic);
    auto topics = admin.describe_topics({names.begin(), names.end()});
    if (!topics) return topics.error();
    ClusterState now;
    add_topics(now, std::move(*topics));
    std::erase_if(waiting, [&](const PartitionState* each) {
      const PartitionState* state = now.find(each->id);
      if (state == nullptr) errors[each->id] = no_such_topic(each->id.topic);
      return state == nullptr || (state->leader >= 0 && state->leader != each->leader);
    });
  }
  for (const PartitionState* each : waiting) {
    errors[each->id] =
        Error(ErrorCode::kTimedOut, fmt::format("no other broker leads yet; see the log of broker {}", each->leader));
  }
  return {};
}

Error run_partition_hand_over(Arguments& arguments) {
  arguments.required_text("--topic");
  const PartitionSelection selection(arguments);
  auto admin = cluster_admin(Clients(arguments));
  if (!admin) return admin.error();
  auto cluster = read_cluster(*admin, kNoReplicas);
  if (!cluster) return cluster.error();
  if (Error error = selection.check_exists(*cluster)) return error;
  print_to_stderr(down_brokers_text(*cluster));
  PartitionList selected, possible;
  client::PartitionErrors errors;
  for (const PartitionState& partition : cluster->partitions) {
    if (!selection.contains(partition.id)) continue;
    selected.push_back(&partition);
    if (Error obstacle = handover_obstacle(*cluster, partition)) {
      errors[partition.id] = std::move(obstacle);
    } else {
      possible.push_back(&partition);
    }
  }
  if (!possible.empty()) {
    warn_of_incomplete_successors(*admin, *cluster, possible);
    const std::string plan = fmt::format(
        "This lets other in-sync replicas lead {}. At the minimum ISR, acks=all fails until the former leader rejoins.",
        count_text(possible.size(), "partition"));
    if (Error error = confirm(arguments, plan, handover_table(*cluster, possible))) return error;
    if (Error error = request_handovers(*admin, possible, errors)) return error;
    if (Error error = await_successors(*admin, possible, errors)) return error;
  }
  const std::string text = fmt::format("Handed over {}.\n{}", count_text(selected.size() - errors.size(), "partition"),
                                       errors_table(errors));
  if (Error error = print(arguments.has("--json") ? outcomes_json("handed_over", selected, errors).line() : text)) {
    return error;
  }
  if (errors.empty()) return {};
  return {ErrorCode::kLeaderNotAvailable, fmt::format("{} failed", count_text(errors.size(), "handover"))};
}

}  // namespace

Command partition_hand_over_command() {
  return {
      .name = "partition hand-over",
      .summary = "Let another in-sync replica lead, without losing records or changing the replicas.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC[:N,N...]", "A topic whose partitions get other leaders.", true},
              {"--partition", "N", "Hand over only this partition."},
              kYesOption,
              kJsonReportOption,
          },
      .notes =
          "The leader lets the ISR catch up, leaves it, and rejoins as a follower. This also works under a cordon.",
      .run = run_partition_hand_over,
  };
}

}  // namespace pelton::cli
