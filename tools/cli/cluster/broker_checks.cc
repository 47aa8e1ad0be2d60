// The commands that guard the restart and the removal of a broker: caught-up, can-stop, is-empty and unregister.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <tuple>

#include "tools/cli/base/confirm.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/cluster_commands.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"
#include "tools/cli/rules/replica_removal.h"

namespace pelton::cli {
namespace {

constexpr Option kBrokerOption{"--broker", "ID", "The broker's node.id."};
constexpr Option kAllowIncompleteOption{"--allow-incomplete", "",
                                        "Count in-sync replicas even if they have missing or damaged records."};

struct Finding {
  bool yes = false;
  std::string reason;
  PartitionList obstacles;
};

using BrokerCheck = Expected<Finding> (*)(const Arguments& arguments, client::Admin& admin, ClusterState& cluster,
                                          int32_t id);

PartitionTest hosted_by(int32_t id) {
  return [id](const PartitionState& partition) { return has_id(partition.replicas, id); };
}

Error read_hosted_copies(client::Admin& admin, ClusterState& cluster, int32_t id) {
  Error error = read_copies(admin, cluster, hosted_by(id));
  // All replicas share the object store, so no restart changes a hole in it. The brokers' probes ignore it too.
  for (PartitionState& partition : cluster.partitions) {
    std::erase_if(partition.incomplete, [](const auto& entry) { return has_complete_local_log(entry.second); });
  }
  return error;
}

// Without the reports, every member of the ISR counts as a copy.
Error read_copies_unless_allowed(const Arguments& arguments, client::Admin& admin, ClusterState& cluster, int32_t id) {
  return arguments.has(kAllowIncompleteOption.name) ? Error() : read_hosted_copies(admin, cluster, id);
}

PartitionList partitions_where(const ClusterState& cluster, const PartitionTest& test) {
  PartitionList list;
  for (const PartitionState& partition : cluster.partitions) {
    if (test(partition)) list.push_back(&partition);
  }
  std::ranges::stable_partition(list, [](const PartitionState* each) { return !each->internal(); });
  return list;
}

// A repair can be blocked for good, so a refusal that it causes names the ways to continue.
std::string repair_advice(const ClusterState& cluster, const PartitionList& obstacles) {
  for (const PartitionState* partition : obstacles) {
    const BrokerIds lacking = cluster.lacking(*partition);
    if (lacking.empty()) continue;
    return fmt::format(
        " The replica of {} on broker {} has missing or damaged records, so it does not count as a copy. Wait for its "
        "repair, which 'pelton-cli cluster status' describes, or give the records up with 'pelton-cli partition "
        "accept-loss {}'. To continue a rolling restart anyway, add {}; readers of those records may then have to "
        "wait.",
        partition_label(partition->id), lacking.front(), partition_argument(partition->id),
        kAllowIncompleteOption.name);
  }
  return {};
}

Expected<Finding> find_caught_up(const Arguments& arguments, client::Admin& admin, ClusterState& cluster, int32_t id) {
  if (!cluster.is_up(id)) {
    const char* state = cluster.brokers.contains(id) ? "down" : "not registered";
    return Finding{false, fmt::format("Broker {} has not caught up: it is {}.", id, state)};
  }
  if (Error error = read_copies_unless_allowed(arguments, admin, cluster, id)) return error;
  auto lags = [&](const PartitionState& partition) { return replica_lags(partition, id); };
  if (Error error = read_min_isr(admin, cluster, lags)) return error;
  PartitionList lagging = partitions_where(cluster, lags);
  // A reassignment can only excuse a replica, so the check stays on the safe side without the controllers.
  if (!lagging.empty() && !read_reassignments(admin, cluster)) lagging = partitions_where(cluster, lags);
  if (lagging.empty()) return Finding{true, fmt::format("Broker {} has caught up.", id)};
  const std::string count = count_text(lagging.size(), "partition");
  return Finding{false, fmt::format("Broker {} has not caught up in {}.{}", id, count, repair_advice(cluster, lagging)),
                 lagging};
}

Expected<Finding> find_can_stop(const Arguments& arguments, client::Admin& admin, ClusterState& cluster, int32_t id) {
  if (Error error = check_known(cluster, id)) return error;
  if (Error error = read_copies_unless_allowed(arguments, admin, cluster, id)) return error;
  if (Error error = read_min_isr(admin, cluster, hosted_by(id))) return error;
  // Without a controller, no other replica could take over.
  if (Error error = read_reassignments(admin, cluster)) {
    if (!error.retriable()) return error;
    return Finding{false, fmt::format("Broker {} cannot stop now: no active controller responds.", id)};
  }
  auto suffers = [&](StopEffect effect) {
    return [&, effect](const PartitionState& partition) { return cluster.stop_effect(partition, id) == effect; };
  };
  const PartitionList harmed = partitions_where(cluster, suffers(StopEffect::kHarmful));
  if (!harmed.empty()) {
    return Finding{
        false,
        fmt::format("Broker {} cannot stop now: {} would {}.{}", id, count_text(harmed.size(), "partition"),
                    cluster.leaves_only_unproven_copies(*harmed.front(), {id})
                        ? "be offline, below the minimum ISR, or without a Pelton replica that has the missing records"
                        : "be offline or below the minimum ISR",
                    repair_advice(cluster, harmed)),
        harmed};
  }
  std::string reason = fmt::format("Broker {} can stop.", id);
  if (const size_t count = partitions_where(cluster, suffers(StopEffect::kUnavoidable)).size(); count > 0) {
    reason += fmt::format(" That interrupts {} without a spare replica.", count_text(count, "partition"));
  }
  return Finding{true, reason};
}

Expected<Finding> find_is_empty(const Arguments& /*arguments*/, client::Admin& admin, ClusterState& cluster,
                                int32_t id) {
  // The copies do not decide whether a broker is empty. They only complete its table.
  std::ignore = read_hosted_copies(admin, cluster, id);
  if (Error error = read_min_isr(admin, cluster, hosted_by(id))) return error;
  const PartitionList hosted = partitions_where(cluster, hosted_by(id));
  if (hosted.empty()) return Finding{true, fmt::format("Broker {} has no replicas.", id)};
  const std::string count = count_text(hosted.size(), "replica");
  return Finding{false, fmt::format("Broker {0} has {1}; see 'pelton-cli broker drain {0}'.", id, count), hosted};
}

Error run_broker_check(Arguments& arguments, BrokerCheck check) {
  const auto id = static_cast<int32_t>(arguments.required_number("--broker", 0, INT32_MAX));
  return run_check(arguments, [&](client::Admin& admin) -> Expected<Verdict> {
    auto cluster = read_cluster(admin, kNoReplicas);
    if (!cluster) return cluster.error();
    auto found = check(arguments, admin, *cluster, id);
    if (!found) return found.error();
    if (Error error = found->yes ? check_all_visible(admin, *cluster, id) : Error()) return error;
    if (!arguments.has("--json")) {
      return Verdict{found->yes,
                     found->reason + '\n' + down_brokers_text(*cluster) + health_table(*cluster, found->obstacles)};
    }
    BrokerIds down;
    for (const auto& [other, broker] : cluster->brokers) {
      if (!broker.up()) down.push_back(other);
    }
    return Verdict{found->yes, JsonObject()
                                   .integer("broker", id)
                                   .raw("ok", fmt::to_string(found->yes))
                                   .bytes("reason", found->reason)
                                   .raw("down_brokers", ids_json(down))
                                   .raw("partitions", health_json(*cluster, found->obstacles))
                                   .line()};
  });
}

// An unregistered broker is not expected back, so it must not hold records that the running replicas wait for.
Error check_dispensable(client::Admin& admin, ClusterState& cluster, int32_t id) {
  if (Error error = read_copies(admin, cluster, hosted_by(id))) return error;
  const PartitionList needed = partitions_where(cluster, [&](const PartitionState& partition) {
    return removal_risks_records(cluster, partition, without_ids(partition.replicas, {id}));
  });
  if (needed.empty()) return {};
  return {ErrorCode::kInvalidArgument,
          fmt::format("broker {} may have the only copy of records that the other replicas of {} lack; start it, or "
                      "give them up, beginning with 'pelton-cli partition accept-loss {}'",
                      id, count_text(needed.size(), "partition"), partition_argument(needed.front()->id))};
}

Error run_broker_unregister(Arguments& arguments) {
  const auto id = static_cast<int32_t>(arguments.required_number("--broker", 0, INT32_MAX));
  auto admin = cluster_admin(Clients(arguments));
  if (!admin) return admin.error();
  auto cluster = read_cluster(*admin, kNoReplicas);
  if (!cluster) return cluster.error();
  if (cluster->is_up(id)) return {ErrorCode::kInvalidArgument, fmt::format("broker {} is running; stop it first", id)};
  const size_t count = partitions_where(*cluster, hosted_by(id)).size();
  const std::string replicas = count_text(count, "replica");
  if (count > 0 && !arguments.has("--force")) {
    return {ErrorCode::kInvalidArgument,
            fmt::format("broker {0} still has {1}; run 'pelton-cli broker drain {0}' first", id, replicas)};
  }
  if (Error error = check_dispensable(*admin, *cluster, id)) return error;
  if (Error error = confirm(arguments, fmt::format("This unregisters broker {}, which has {}.", id, replicas))) {
    return error;
  }
  const Error error = admin->unregister_broker(id);
  // A single node does not serve the request, and has no other brokers.
  const bool unknown = has_code(error, proto::ErrorCode::kBrokerIdNotRegistered) ||
                       (error.code() == ErrorCode::kUnsupportedVersion && !cluster->brokers.contains(id));
  if (error && !unknown) return explain_denial(error, "Alter on the cluster");
  if (arguments.has("--json")) {
    return print(JsonObject().integer("broker", id).raw("was_registered", fmt::to_string(!unknown)).line());
  }
  return print(unknown ? fmt::format("Broker {} is not registered.\n", id)
                       : fmt::format("Unregistered broker {}.\n", id));
}

}  // namespace

Command broker_caught_up_command() {
  return {
      .name = "broker caught-up",
      .summary = "Check that a broker is up and its replicas are in sync and complete.",
      .positional = "--broker",
      .options = {kBrokerOption, kWaitOption, kAllowIncompleteOption, kJsonReportOption},
      .notes = "The exit code is 4 if not. Partitions without a leader and replicas that are being added do not count.",
      .run = [](Arguments& arguments) { return run_broker_check(arguments, find_caught_up); },
  };
}

Command broker_can_stop_command() {
  return {
      .name = "broker can-stop",
      .summary = "Check that the partitions keep their minimum ISR if a broker stops now.",
      .positional = "--broker",
      .options = {kBrokerOption, kWaitOption, kAllowIncompleteOption, kJsonReportOption},
      .notes =
          "The exit code is 4 if not. Partitions that have too few replicas for any restart do not count.\n"
          "A replica with missing or damaged records does not count as a member of the ISR.",
      .run = [](Arguments& arguments) { return run_broker_check(arguments, find_can_stop); },
  };
}

Command broker_is_empty_command() {
  return {
      .name = "broker is-empty",
      .summary = "Check that a broker has no replicas.",
      .positional = "--broker",
      .options = {kBrokerOption, kWaitOption, kJsonReportOption},
      .notes = "The exit code is 4 if it has replicas. An unknown broker is empty.",
      .run = [](Arguments& arguments) { return run_broker_check(arguments, find_is_empty); },
  };
}

Command broker_unregister_command() {
  return {
      .name = "broker unregister",
      .summary = "Remove a drained and stopped broker from the cluster.",
      .positional = "--broker",
      .options = {kBrokerOption,
                  {"--force", "", "Unregister the broker even if it has replicas."},
                  kYesOption,
                  kJsonReportOption},
      .notes = "It is not an error if the broker is not registered.",
      .run = run_broker_unregister,
  };
}

}  // namespace pelton::cli
