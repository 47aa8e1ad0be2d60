// The command broker demote.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/cluster_commands.h"
#include "tools/cli/cluster/drain_cordon.h"
#include "tools/cli/cluster/move_steps.h"
#include "tools/cli/cluster/preferred_election.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"
#include "tools/cli/operations/load_sampler.h"
#include "tools/cli/rules/leader_planner.h"

namespace pelton::cli {
namespace {

struct Demotion {
  size_t reordered = 0;
  PartitionList elected;
  client::PartitionErrors kept;    // No other replica can lead these partitions.
  client::PartitionErrors failed;  // Repeating the command may help here.
};

// Gives the partitions in `cluster` their new lists. A running move keeps its list, which is also the move's target.
Error reorder_replicas(client::Admin& admin, ClusterState& cluster, int32_t broker, Demotion& demotion) {
  std::vector<Placement> placements = plan_demotion(cluster, broker);
  client::ReassignmentChanges changes;
  for (size_t i = 0; i < placements.size(); ++i) {
    const PartitionState& partition = cluster.partitions[i];
    if (!partition.reassigning() && placements[i].replicas != partition.replicas) {
      changes[partition.id] = std::move(placements[i].replicas);
    } else if (partition.reassigning() && (partition.leader == broker || partition.replicas.front() == broker)) {
      demotion.failed[partition.id] = {ErrorCode::kInvalidArgument, "the partition is being moved"};
    }
    if (changes.size() < kPartitionsPerRequest && i + 1 < placements.size()) continue;
    auto refused = reassign_despite_cordons(admin, cluster, changes);
    if (!refused) return explain_denial(refused.error(), "Alter on the cluster");
    for (auto& [id, replicas] : std::exchange(changes, {})) {
      if (refused->contains(id) || !replicas) continue;
      cluster.find(id)->replicas = std::move(*replicas);
      ++demotion.reordered;
    }
    demotion.failed.merge(*refused);
  }
  return {};
}

Error elect_successors(client::Admin& admin, const ClusterState& cluster, int32_t broker, Demotion& demotion) {
  for (const PartitionState& partition : cluster.partitions) {
    if (partition.leader != broker || demotion.failed.contains(partition.id)) continue;
    if (partition.replicas.front() != broker && has_id(cluster.copies(partition), partition.replicas.front())) {
      demotion.elected.push_back(&partition);
    } else {
      demotion.kept[partition.id] = {ErrorCode::kLeaderNotAvailable, partition.replicas.size() == 1
                                                                         ? "it has no other replica"
                                                                         : "no other replica is in sync and complete"};
    }
  }
  auto errors = elect_preferred(admin, cluster, demotion.elected);
  if (!errors) return errors.error();
  demotion.failed.merge(*errors);
  std::erase_if(demotion.elected, [&](const PartitionState* each) { return demotion.failed.contains(each->id); });
  std::erase_if(demotion.failed,
                [](const auto& entry) { return entry.second.code() == ErrorCode::kUnknownTopicOrPartition; });
  return {};
}

std::string demotion_text(int32_t broker, const Demotion& demotion) {
  std::string text = fmt::format("Moved {} off broker {}, and reordered the replicas of {}.\n",
                                 count_text(demotion.elected.size(), "leadership"), broker,
                                 count_text(demotion.reordered, "partition"));
  if (!demotion.kept.empty()) {
    TableRows rows = {{"PARTITION", "REASON"}};
    for (const auto& [id, reason] : demotion.kept) rows.push_back({partition_label(id), reason.message()});
    text += fmt::format("It still leads {}:\n{}", count_text(demotion.kept.size(), "partition"),
                        short_table(std::move(rows)));
  }
  return text + errors_table(demotion.failed);
}

std::string demotion_json(const ClusterState& cluster, const Demotion& demotion) {
  PartitionList tried = demotion.elected;
  for (const auto& entry : demotion.failed) tried.push_back(cluster.find(entry.first));
  std::vector<std::string> kept;
  kept.reserve(demotion.kept.size());
  for (const auto& [id, reason] : demotion.kept)
    kept.push_back(partition_object(id).bytes("reason", reason.message()).text());
  return outcomes_json("elected", tried, demotion.failed)
      .raw("still_led", json_array(kept))
      .raw("reordered", std::to_string(demotion.reordered))
      .line();
}

Error run_broker_demote(Arguments& arguments) {
  arguments.required_text("--broker");
  const auto broker = static_cast<int32_t>(arguments.number("--broker", 0, INT32_MAX).value_or(0));
  const std::chrono::seconds sample = sample_duration(arguments);
  auto admin = cluster_admin(Clients(arguments));
  if (!admin) return admin.error();
  auto cluster = read_with_write_rates(*admin, sample);
  if (!cluster) return cluster.error();
  if (Error error = check_known(*cluster, broker)) return error;
  if (Error error = check_all_visible(*admin, *cluster, broker)) return error;
  print_to_stderr(down_brokers_text(*cluster));
  Demotion demotion;
  if (Error error = reorder_replicas(*admin, *cluster, broker, demotion)) return error;
  if (Error error = elect_successors(*admin, *cluster, broker, demotion)) return error;
  if (Error error =
          print(arguments.has("--json") ? demotion_json(*cluster, demotion) : demotion_text(broker, demotion)))
    return error;
  if (demotion.failed.empty()) return {};
  return {ErrorCode::kLeaderNotAvailable, fmt::format("broker {} may still lead {}; repeat the command later", broker,
                                                      count_text(demotion.failed.size(), "other partition"))};
}

}  // namespace

Command broker_demote_command() {
  return {
      .name = "broker demote",
      .summary = "Move all leaderships off a broker, without copying data.",
      .positional = "--broker",
      .options = {{"--broker", "ID", "The broker to demote."}, kSampleOption, kJsonReportOption},
      .notes =
          "The broker comes last in each list of replicas, stays in the ISR, and leads only where no other replica "
          "can.\n"
          "'pelton-cli cluster rebalance' gives it its share back.",
      .run = run_broker_demote,
  };
}

}  // namespace pelton::cli
