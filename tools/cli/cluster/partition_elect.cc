// The command partition elect.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/base/confirm.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/cluster_commands.h"
#include "tools/cli/cluster/move_runner.h"
#include "tools/cli/cluster/partition_selection.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

Error confirm_unclean(const Arguments& arguments, const PartitionList& partitions) {
  TableRows rows = {{"PARTITION", "REPLICAS"}};
  for (const PartitionState* each : partitions) rows.push_back({partition_label(each->id), ids_text(each->replicas)});
  return confirm(arguments,
                 fmt::format("This lets out-of-sync replicas lead {}. The records that they lack are lost.",
                             count_text(partitions.size(), "partition")),
                 table(std::move(rows)));
}

Expected<client::PartitionErrors> hold_elections(client::Admin& admin, const ClusterState& cluster,
                                                 const PartitionList& partitions, bool unclean) {
  client::PartitionErrors errors;
  std::vector<client::TopicPartition> batch;
  for (const PartitionState* partition : partitions) {
    // The controller would elect a dead broker until its session expires.
    if (Error down = unclean ? Error() : check_up(cluster, partition->replicas.front())) {
      errors[partition->id] = down;
    } else {
      batch.push_back(partition->id);
    }
    if (batch.size() < kPartitionsPerRequest && partition != partitions.back()) continue;
    auto result =
        admin.elect_leaders(unclean ? client::ElectionType::kUnclean : client::ElectionType::kPreferred, batch);
    if (!result) return explain_denial(result.error(), "Alter on the cluster");
    errors.merge(*result);
    batch.clear();
  }
  std::erase_if(errors, [](const auto& entry) { return has_code(entry.second, proto::ErrorCode::kElectionNotNeeded); });
  return errors;
}

std::string elections_json(const PartitionList& partitions, const client::PartitionErrors& errors) {
  std::vector<std::string> elected, failed;
  for (const PartitionState* partition : partitions) {
    JsonObject object = partition_object(partition->id);
    auto error = errors.find(partition->id);
    if (error != errors.end()) object.bytes("error", error->second.message());
    (error == errors.end() ? elected : failed).push_back(object.text());
  }
  return JsonObject().raw("elected", json_array(elected)).raw("failed", json_array(failed)).line();
}

std::string elections_text(const PartitionList& partitions, const client::PartitionErrors& errors) {
  if (partitions.empty()) return "No partition needs an election.\n";
  TableRows rows = {{"PARTITION", "ERROR"}};
  for (const auto& [id, error] : errors) rows.push_back({partition_label(id), error.message()});
  return fmt::format("Elected {}.\n{}", count_text(partitions.size() - errors.size(), "leader"), short_table(rows));
}

Error run_partition_elect(Arguments& arguments) {
  const PartitionSelection selection(arguments);
  const bool unclean = arguments.has("--unclean");
  auto admin = cluster_admin(Clients(arguments));
  if (!admin) return admin.error();
  auto cluster = read_cluster(*admin, kNoReplicas);
  if (!cluster) return cluster.error();
  if (Error error = selection.check_exists(*cluster)) return error;
  print_to_stderr(down_brokers_text(*cluster));
  PartitionList partitions;
  for (const PartitionState& partition : cluster->partitions) {
    if (!selection.contains(partition.id) || partition.replicas.empty()) continue;
    if (unclean ? partition.leader < 0 : partition.leader != partition.replicas.front())
      partitions.push_back(&partition);
  }
  if (Error error = unclean && !partitions.empty() ? confirm_unclean(arguments, partitions) : Error()) return error;
  auto errors = hold_elections(*admin, *cluster, partitions, unclean);
  if (!errors) return errors.error();
  if (Error error = print((arguments.has("--json") ? elections_json : elections_text)(partitions, *errors)))
    return error;
  if (errors->empty()) return {};
  return {ErrorCode::kLeaderNotAvailable, fmt::format("{} failed", count_text(errors->size(), "election"))};
}

}  // namespace

Command partition_elect_command() {
  return {
      .name = "partition elect",
      .summary = "Elect the preferred leaders, or any replica for partitions without a leader.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC[:N,N...]", "A topic whose leaders to elect (default: all).", true},
              {"--partition", "N", "Elect only the leader of this partition."},
              {"--unclean", "", "Let an out-of-sync replica lead where there is no leader. This can lose records."},
              kYesOption,
              kJsonReportOption,
          },
      .run = run_partition_elect,
  };
}

}  // namespace pelton::cli
