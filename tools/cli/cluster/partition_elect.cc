// The command partition elect.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/base/confirm.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/cluster_commands.h"
#include "tools/cli/cluster/partition_selection.h"
#include "tools/cli/cluster/preferred_election.h"
#include "tools/cli/cluster/unclean_election.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

std::string elections_text(const PartitionList& partitions, const client::PartitionErrors& errors) {
  if (partitions.empty()) return "No partition needs an election.\n";
  return fmt::format("Elected {}.\n{}", count_text(partitions.size() - errors.size(), "leader"), errors_table(errors));
}

Expected<client::PartitionErrors> elect_unclean(const Arguments& arguments, UncleanElection& election, size_t count) {
  if (count == 0) return client::PartitionErrors();
  election.plan();
  const std::string plan = fmt::format("This lets out-of-sync replicas lead {}. The records that they lack are lost.",
                                       count_text(election.planned(), "partition"));
  if (Error error = confirm(arguments, plan, election.plan_table())) return error;
  return election.execute();
}

Error run_partition_elect(Arguments& arguments) {
  const PartitionSelection selection(arguments);
  const bool unclean = arguments.has("--unclean");
  if (!unclean && arguments.has("--force")) arguments.fail("--force needs --unclean");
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
  UncleanElection election(*admin, *cluster, unclean ? partitions : PartitionList(), arguments.has("--force"));
  const auto errors =
      unclean ? elect_unclean(arguments, election, partitions.size()) : elect_preferred(*admin, *cluster, partitions);
  if (!errors) return errors.error();
  JsonObject json = outcomes_json("elected", partitions, *errors);
  if (unclean) json.raw("replicas", election.plan_json());
  if (Error error = print(arguments.has("--json") ? json.line() : elections_text(partitions, *errors))) return error;
  if (errors->empty()) return {};
  return {ErrorCode::kLeaderNotAvailable, fmt::format("{} failed", count_text(errors->size(), "election"))};
}

}  // namespace

Command partition_elect_command() {
  return {
      .name = "partition elect",
      .summary = "Elect the preferred leaders, or the best replicas for partitions without a leader.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC[:N,N...]", "A topic whose leaders to elect (default: all).", true},
              {"--partition", "N", "Elect only the leader of this partition."},
              {"--unclean", "", "Elect the most complete replica where there is no leader. This can lose records."},
              {"--force", "", "Let an empty, old or damaged copy lead even if a better one may exist."},
              kYesOption,
              kJsonReportOption,
          },
      .run = run_partition_elect,
  };
}

}  // namespace pelton::cli
