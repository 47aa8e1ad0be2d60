// The commands that move replicas: cluster rebalance, broker drain and partition reassign.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/cluster_commands.h"
#include "tools/cli/cluster/drain_cordon.h"
#include "tools/cli/cluster/move_runner.h"
#include "tools/cli/cluster/move_space.h"
#include "tools/cli/cluster/partition_selection.h"
#include "tools/cli/cluster/plan_report.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"
#include "tools/cli/operations/load_sampler.h"
#include "tools/cli/rules/replica_planner.h"
#include "tools/cli/rules/replica_removal.h"

namespace pelton::cli {
namespace {

constexpr int64_t kDefaultThrottle = 50 << 20;
constexpr int64_t kDefaultBatchSize = 100;
// The throttled replicas of a batch must fit into one setting, which has at most 32,767 bytes.
constexpr int64_t kMaxBatchSize = 500;
constexpr const char* kMovePermissions =
    "Alter and AlterConfigs on the cluster, and Describe and AlterConfigs on all topics";
constexpr const char* kMoveNotes =
    "Without --execute, the command only prints its plan. After Ctrl-C, the moves that have started continue.\n"
    "Repeat the command to resume, or use --cancel. Both remove the throttles at the end.\n"
    "A replica that may hold the only copy of records stays until 'pelton-cli partition accept-loss' gives them up.";

// What the options of a command request.
struct MoveRequest {
  PlanGoal goal;
  BrokerIds replicas;  // They replace the planner's choice.
  PathByBroker log_dirs;
  std::string from_log_dir;
  std::chrono::seconds sample{0};

  [[nodiscard]] bool uses_planner() const {
    return goal.rebalance || goal.replication_factor > 0 || !goal.drained.empty();
  }
};

std::string without_final_slashes(std::string path) {
  while (path.size() > 1 && path.back() == '/') path.pop_back();
  return path;
}

Error check_log_dir(const ClusterState& cluster, int32_t broker, const std::string& path) {
  if (Error error = check_up(cluster, broker)) return error;
  if (std::ranges::count(cluster.brokers.at(broker).log_dirs, path, &client::LogDirDescription::path) > 0) return {};
  return {ErrorCode::kInvalidArgument,
          fmt::format("broker {} has no log directory '{}'; see 'pelton-cli broker log-dirs'", broker, path)};
}

Error check_move_request(client::Admin& admin, ClusterState& cluster, const MoveRequest& request) {
  for (const BrokerIds* ids : {&request.goal.drained, &request.goal.excluded, &request.replicas}) {
    for (int32_t id : *ids) {
      if (Error error = check_known(cluster, id)) return error;
    }
  }
  for (int32_t id : request.goal.drained) {
    if (Error error = check_all_visible(admin, cluster, id)) return error;
  }
  for (const auto& [id, path] : request.log_dirs) {
    if (Error error = check_log_dir(cluster, id, path)) return error;
    if (request.from_log_dir.empty()) continue;
    if (Error error = check_log_dir(cluster, id, request.from_log_dir)) return error;
  }
  // A balance without one of the brokers would have to be undone when that broker returns.
  for (const auto& [id, broker] : cluster.brokers) {
    if (!request.goal.rebalance || broker.up() || has_id(request.goal.excluded, id)) continue;
    return {ErrorCode::kNetwork, fmt::format("broker {0} is down; start it, remove it, or add --exclude {0}", id)};
  }
  return {};
}

PathByBroker log_dir_changes(const MoveRequest& request, const ReplicaLocations& locations, const Move& move) {
  PathByBroker changes;
  for (const auto& [broker, path] : request.log_dirs) {
    const ReplicaLocations::Location now = locations.of(move.partition->id, broker);
    const bool selected = has_id(move.to, broker) && (request.from_log_dir.empty() || now.path == request.from_log_dir);
    if (selected && (now.path != path || !now.future_path.empty())) changes[broker] = path;
  }
  return changes;
}

Expected<std::vector<Move>> plan_moves(const ClusterState& cluster, const MoveRequest& request) {
  const PlanGoal& goal = request.goal;
  std::vector<Move> moves;
  if (goal.only.empty()) return moves;
  auto planned = request.uses_planner() ? plan_replicas(cluster, goal) : std::vector<Placement>();
  if (!planned) return planned.error();
  const ReplicaLocations locations(cluster);
  for (size_t i = 0; i < cluster.partitions.size(); ++i) {
    const PartitionState& partition = cluster.partitions[i];
    if (!goal.only.contains(partition.id)) continue;
    Placement placement = request.uses_planner()
                              ? std::move((*planned)[i])
                              : Placement{request.replicas.empty() ? partition.target() : request.replicas};
    Move move{&partition, std::move(placement.replicas), std::move(placement.log_dirs), placement.round};
    if (move.to.empty()) continue;
    for (int32_t id : without_ids(move.to, partition.replicas)) {
      if (Error error = check_up(cluster, id)) return error;
    }
    for (const auto& [id, path] : log_dir_changes(request, locations, move)) move.log_dirs[id] = path;
    // A plan counts on the preferred leaders, which do not lead for a while after a restart.
    const int32_t preferred = move.to.front();
    const bool elects = goal.rebalance && partition.leader != preferred && !has_id(goal.excluded, preferred) &&
                        has_id(cluster.copies(partition), preferred);
    if (elects || !move.only_elects()) moves.push_back(std::move(move));
  }
  order_for_execution(moves);
  return moves;
}

struct MovesAndCordons {
  std::vector<Move> moves;
  BrokerIds lifted;  // These brokers lose the cordon that a drain has set.
};

// A drained broker receives replicas again from a rebalance, or from a plan that cannot do without it.
Expected<MovesAndCordons> plan_with_cordons(client::Admin& admin, ClusterState& cluster, const MoveRequest& request) {
  const PlanGoal& goal = request.goal;
  const auto found = find_drain_cordons(admin, cluster);
  if (!found) return found.error();
  const BrokerIds liftable = without_ids(without_ids(*found, goal.excluded), goal.drained);
  auto moves = plan_moves(cluster, request);
  for (int32_t id : liftable) {
    for (client::LogDirDescription& directory : cluster.brokers.at(id).log_dirs) directory.cordoned = false;
  }
  if (!liftable.empty() && (goal.rebalance || !moves)) moves = plan_moves(cluster, request);
  if (!moves) return moves.error();
  const bool balances_all = goal.rebalance && goal.only.size() == cluster.partitions.size();
  MovesAndCordons plan{.moves = std::move(*moves)};
  for (int32_t id : liftable) {
    auto is_target = [id](const Move& move) { return has_id(move.to, id); };
    if (!balances_all && std::ranges::none_of(plan.moves, is_target)) {
      for (client::LogDirDescription& directory : cluster.brokers.at(id).log_dirs) directory.cordoned = true;
      continue;
    }
    plan.lifted.push_back(id);
    report(fmt::format("warning: broker {} was drained, and the plan lifts its cordon{}", id,
                       goal.rebalance ? fmt::format("; add --exclude {} to keep it empty", id) : ""));
  }
  return plan;
}

Error list_or_cancel(const Arguments& arguments, client::Admin& admin, ClusterState& cluster, const PlanGoal& goal) {
  std::vector<Move> moves = running_moves(cluster);
  std::erase_if(moves, [&](const Move& move) { return !goal.only.contains(move.partition->id); });
  const bool cancel = arguments.has("--cancel");
  PartitionList kept;
  if (cancel && !arguments.has("--force")) {
    if (Error error = read_min_isr(admin, cluster, &PartitionState::reassigning)) return error;
    std::erase_if(moves, [&](const Move& move) {
      const PartitionState& partition = *move.partition;
      if (!cluster.needs_adding_replicas(partition) && !cancellation_risks_records(cluster, partition)) return false;
      kept.push_back(move.partition);
      return true;
    });
  }
  if (Error error = cancel ? cancel_moves(admin, cluster, moves) : Error())
    return explain_denial(error, kMovePermissions);
  std::string text = moves_table(cluster, moves);
  if (cancel) text += fmt::format("Cancelled {}.\n", count_text(moves.size(), "move"));
  if (moves.empty() && kept.empty()) text = "No move is in progress.\n";
  if (Error error = print(arguments.has("--json") ? moves_json(cluster, moves).line() : text)) return error;
  if (kept.empty()) return {};
  print_to_stderr(health_table(cluster, kept));
  return {ErrorCode::kInvalidArgument,
          fmt::format("did not cancel {}, because the minimum ISR or the only copy of records depends on the new "
                      "replicas; wait until the old replicas are in sync and repaired, or add --force",
                      count_text(kept.size(), "move"))};
}

// A plan that only deletes replicas copies nothing, and would otherwise seem harmless.
Error warn_of_fewer_replicas(client::Admin& admin, ClusterState& cluster, std::vector<Move> moves) {
  std::erase_if(moves, [](const Move& move) { return move.to.size() >= move.partition->original().size(); });
  if (moves.empty()) return {};
  std::set<const PartitionState*> shrinking;
  for (const Move& move : moves) shrinking.insert(move.partition);
  if (Error error = read_min_isr(admin, cluster, [&](const auto& each) { return shrinking.contains(&each); }))
    return error;
  const auto below =
      std::ranges::count_if(moves, [](const Move& move) { return move.to.size() < move.partition->min_isr; });
  report(fmt::format("warning: the plan deletes replicas and lowers the replication factor of {}{}",
                     count_text(moves.size(), "partition"),
                     below > 0 ? fmt::format(", {} of them below min.insync.replicas", below) : ""));
  return {};
}

void warn_of_incomplete_replicas(const ClusterState& cluster, std::vector<Move> moves) {
  std::erase_if(moves, [&](const Move& move) {
    return !cluster.copies(*move.partition).empty() || !removal_risks_records(cluster, *move.partition, move.to);
  });
  if (moves.empty()) return;
  report(fmt::format("warning: the old replicas of {}, such as {}, stay while records are missing or damaged",
                     count_text(moves.size(), "partition"), partition_label(moves.front().partition->id)));
}

// Partitions can be created on a broker while it is being drained, unless it is cordoned.
Error check_drained(client::Admin& admin, const PlanGoal& goal, const PartitionSelection& selection) {
  if (goal.drained.empty()) return {};
  auto cluster = read_cluster(admin, kNoReplicas);
  if (!cluster) return cluster.error();
  for (const PartitionState& partition : cluster->partitions) {
    if (goal.only.contains(partition.id) || !selection.contains(partition.id)) continue;
    if (without_ids(partition.replicas, goal.drained) == partition.replicas) continue;
    return {ErrorCode::kInvalidArgument,
            fmt::format("{} was placed on a drained broker in the meantime; repeat the command",
                        partition_label(partition.id))};
  }
  return {};
}

// A rebalance stays within the limit by itself, and replicas that the user has chosen get only a warning.
Error check_space(const ClusterState& cluster, const MoveRequest& request, const std::vector<Move>& moves) {
  DiskSpace space = space_with(cluster, moves);
  for (int32_t id : brokers_with_unknown_space(space)) {
    report(fmt::format("warning: the free space of broker {} is unknown, so its copies may not fit", id));
  }
  const std::string missing = request.goal.rebalance ? "" : missing_space_text(space, kMaxDiskFill);
  if (missing.empty()) return {};
  const bool can_finish = missing_space_text(space, 1).empty();
  if (request.uses_planner() && !request.goal.ignore_space) {
    return {ErrorCode::kInvalidArgument,
            fmt::format("the plan does not fit, because {}; free that space or add a broker. With --ignore-space, {}",
                        missing, can_finish ? "the disks get fuller" : "it moves what fits and then waits for space")};
  }
  report(fmt::format("warning: {}{}", missing, can_finish ? "" : "; some copies will wait until space is freed"));
  return {};
}

Error run_moves(Arguments& arguments, MoveRequest request) {
  PlanGoal& goal = request.goal;
  goal.excluded = broker_ids_option(arguments, "--exclude");
  goal.ignore_racks = arguments.has("--ignore-racks");
  goal.ignore_space = arguments.has("--ignore-space");
  const PartitionSelection selection(arguments);
  const MoveLimits limits{
      arguments.number("--throttle", 1024).value_or(kDefaultThrottle),
      static_cast<size_t>(arguments.number("--batch-size", 1, kMaxBatchSize).value_or(kDefaultBatchSize)),
      request.uses_planner() && !goal.ignore_space ? kMaxDiskFill : 1};
  arguments.exclusive({"--execute", "--cancel", "--list"});
  if (arguments.has("--force") && !arguments.has("--cancel")) arguments.fail("--force needs --cancel");
  auto admin = cluster_admin(Clients(arguments));
  if (!admin) return admin.error();
  const bool plans = !arguments.has("--list") && !arguments.has("--cancel");
  auto cluster = read_with_write_rates(*admin, plans ? request.sample : std::chrono::seconds());
  if (!cluster) return cluster.error();
  if (Error error = selection.check_exists(*cluster)) return error;
  print_to_stderr(down_brokers_text(*cluster));
  for (const PartitionState& partition : cluster->partitions) {
    const bool affected = goal.drained.empty() || without_ids(partition.replicas, goal.drained) != partition.replicas;
    if (affected && selection.contains(partition.id)) goal.only.insert(goal.only.end(), partition.id);
  }
  const BrokerIds emptied = arguments.has("--topic") ? BrokerIds() : goal.drained;
  if (!plans) {
    if (Error error = list_or_cancel(arguments, *admin, *cluster, goal)) return error;
    return cancel_drain_cordons(*admin, *cluster, emptied);
  }

  if (Error error = check_move_request(*admin, *cluster, request)) return error;
  const auto plan = plan_with_cordons(*admin, *cluster, request);
  if (!plan) return plan.error();
  const std::vector<Move>& moves = plan->moves;
  const bool json = arguments.has("--json"), execute = arguments.has("--execute");
  const PlanReport shown{*cluster, moves, limits, request.sample.count() > 0, too_busy_partitions(*cluster, goal)};
  if (Error error = print(json ? shown.json() : shown.text())) return error;
  if (Error error = warn_of_fewer_replicas(*admin, *cluster, moves)) return error;
  warn_of_incomplete_replicas(*cluster, moves);
  if (Error error = check_space(*cluster, request, moves)) return error;
  if (!execute) return json || moves.empty() ? Error() : print("Add --execute to apply it.\n");
  if (Error error = lift_drain_cordons(*admin, plan->lifted)) return error;
  cordon_drained(*admin, *cluster, emptied);
  const auto deleted = execute_moves(*admin, moves, limits);
  if (!deleted) return explain_denial(deleted.error(), kMovePermissions);
  // A command for all topics has no task left in a deleted one.
  if (!deleted->empty() && arguments.has("--topic")) {
    return {ErrorCode::kUnknownTopicOrPartition,
            fmt::format("topic '{}' was deleted during its move", deleted->begin()->topic)};
  }
  if (Error error = check_drained(*admin, goal, selection)) return error;
  if (goal.rebalance && !goal.ignore_space) await_relief(*admin, *cluster, moves);
  if (json || moves.empty()) return {};
  return print(fmt::format("Moved {}.\n", count_text(moves.size() - deleted->size(), "partition")));
}

Error run_broker_drain(Arguments& arguments) {
  arguments.required_text("--broker");
  return run_moves(
      arguments, {.goal = {.drained = broker_ids_option(arguments, "--broker")}, .sample = sample_duration(arguments)});
}

Error run_partition_reassign(Arguments& arguments) {
  MoveRequest request;
  request.replicas = broker_ids_option(arguments, "--replicas");
  request.from_log_dir = without_final_slashes(arguments.text("--from-log-dir"));
  request.goal.replication_factor =
      static_cast<size_t>(arguments.number("--replication-factor", 1, INT16_MAX).value_or(0));
  for (const auto& [name, path] : arguments.pairs("--log-dir")) {
    const int64_t id = parse_integer(name).value_or(-1);
    if (id < 0 || id > INT32_MAX) arguments.fail(fmt::format("--log-dir needs a broker id before '=', not '{}'", name));
    if (!request.replicas.empty() && !has_id(request.replicas, static_cast<int32_t>(id))) {
      arguments.fail(fmt::format("--log-dir names broker {}, which is not in --replicas", id));
    }
    request.log_dirs[static_cast<int32_t>(id)] = without_final_slashes(path);
  }
  arguments.exclusive({"--topic", "--all-topics"});
  arguments.exclusive({"--replicas", "--replication-factor", "--from-log-dir"});
  arguments.exclusive({"--replicas", "--exclude"});
  if (!arguments.has("--list") && !arguments.has("--topic") && !arguments.has("--all-topics")) {
    arguments.fail("name a topic, or use --all-topics");
  }
  const bool has_target = !request.replicas.empty() || request.goal.replication_factor > 0 || !request.log_dirs.empty();
  if (!has_target && !arguments.has("--list") && !arguments.has("--cancel")) {
    arguments.fail("one of --replicas, --replication-factor, --log-dir, --list and --cancel is required");
  }
  return run_moves(arguments, std::move(request));
}

std::vector<Option> with_move_options(std::vector<Option> options) {
  constexpr Option kShared[] = {
      {"--exclude", "ID", "Place no new replicas or leaderships on this broker.", true},
      {"--ignore-racks", "", "Plan as if all brokers were in one rack."},
      {"--ignore-space", "", "Allow disks to become more than 85% full."},
      {"--execute", "", "Apply the plan and wait for its end."},
      {"--throttle", "BYTES", "The bytes per second that each broker may copy (default: 52428800)."},
      {"--batch-size", "N", "The number of partitions that are copied at a time (default: 100)."},
      {"--cancel", "", "Cancel the moves of these partitions that are in progress."},
      {"--force", "", "Cancel even if the partitions depend on the new replicas. This can lose records."},
      kJsonReportOption,
  };
  for (const Option& option : kShared) options.push_back(option);
  return options;
}

}  // namespace

Command cluster_rebalance_command() {
  return {
      .name = "cluster rebalance",
      .summary = "Even out the traffic, the disk usage and the leaders of the brokers.",
      .options = with_move_options({{"--topic", "TOPIC", "Move only this topic.", true}, kSampleOption}),
      .notes = kMoveNotes,
      .run =
          [](Arguments& arguments) {
            return run_moves(arguments, {.goal = {.rebalance = true}, .sample = sample_duration(arguments)});
          },
  };
}

Command broker_drain_command() {
  return {
      .name = "broker drain",
      .summary = "Move all replicas away from a broker, and keep new ones off it.",
      .positional = "--broker",
      .options = with_move_options({{"--broker", "ID", "A broker to drain. It may be down.", true},
                                    {"--topic", "TOPIC", "Move only this topic.", true},
                                    kSampleOption}),
      .notes = kMoveNotes,
      .run = run_broker_drain,
  };
}

Command partition_reassign_command() {
  return {
      .name = "partition reassign",
      .summary = "Change the brokers, the replication factor or the log directories of partitions.",
      .positional = "--topic",
      .options = with_move_options({
          {"--topic", "TOPIC[:N,N...]", "A topic to change.", true},
          {"--all-topics", "", "Change all topics, including the internal ones."},
          {"--partition", "N", "Change only this partition."},
          {"--replicas", "ID,...", "The new brokers. The first one becomes the leader."},
          {"--replication-factor", "N", "Add or remove replicas until each partition has this many."},
          {"--log-dir", "ID=PATH", "Store this broker's replicas in this log directory.", true},
          {"--from-log-dir", "PATH", "Apply --log-dir only to the replicas in this directory."},
          {"--list", "", "Show the moves that are in progress."},
      }),
      .notes = kMoveNotes,
      .run = run_partition_reassign,
  };
}

}  // namespace pelton::cli
