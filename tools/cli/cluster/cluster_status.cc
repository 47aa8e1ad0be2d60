// The command cluster status.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/printable.h"
#include "tools/cli/cluster/cluster_commands.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"
#include "tools/cli/rules/cluster_problems.h"

namespace pelton::cli {
namespace {

bool is_leaderless(const PartitionState* partition) { return partition->leader < 0 && !partition->log_failed; }

std::string leaderless_remedy(const ClusterState& cluster) {
  // A single node is its own controller, and holds no elections.
  if (cluster.brokers.size() == 1 && cluster.brokers.contains(cluster.quorum.leader)) {
    return "Repair or mount their log directory, and restart the broker. If its disk is lost, replace it as "
           "docs/log-directories.md describes.";
  }
  const bool replicated = std::ranges::any_of(
      cluster.partitions, [](const PartitionState& each) { return is_leaderless(&each) && each.replicas.size() > 1; });
  return fmt::format(
      "Start their brokers, and check those for offline log directories. {}, run 'pelton-cli partition elect "
      "--unclean'.",
      replicated ? "To let another replica lead" : "If the only replica has lost its data");
}

// Returns the sum over the broker's online log directories, or -1 if a part is unknown.
int64_t kept_bytes(const BrokerState& broker, int64_t client::KeptFiles::* kind) {
  int64_t sum = broker.details.kept_files.empty() ? -1 : 0;
  for (const auto& [path, files] : broker.details.kept_files) {
    if (files.*kind < 0) return -1;
    sum += std::min(files.*kind, INT64_MAX - sum);
  }
  return sum;
}

// Returns a line for each log directory that has such files.
std::string kept_files_text(int32_t id, const BrokerState& broker) {
  std::string text;
  for (const auto& [path, files] : broker.details.kept_files) {
    if (files.stray_bytes <= 0 && files.cut_bytes <= 0) continue;
    const auto size = [](int64_t bytes) { return size_text(static_cast<uint64_t>(std::max<int64_t>(bytes, 0))); };
    text += fmt::format("Broker {} keeps {} in *-stray directories and {} in *.cut files in {}.\n", id,
                        size(files.stray_bytes), size(files.cut_bytes), printable(path));
  }
  return text;
}

std::string software_text(const client::BrokerDetails& details) {
  return details.software.empty() ? "" : details.software + " " + details.version;
}

// Collects the text and the JSON of the report side by side.
class StatusReport {
 public:
  explicit StatusReport(const ClusterState& cluster) : cluster_(cluster) { json_.bytes("cluster_id", cluster.id); }

  void add_brokers() {
    std::map<int32_t, int64_t> replicas, leaders;
    for (const PartitionState& partition : cluster_.partitions) {
      ++leaders[partition.leader];
      for (int32_t id : partition.replicas) ++replicas[id];
    }
    TableRows rows = {{"BROKER", "STATE", "ADDRESS", "RACK", "REPLICAS", "LEADERS", "SOFTWARE"}};
    std::vector<std::string> objects;
    std::string cordons, kept_files;
    for (const auto& [id, broker] : cluster_.brokers) {
      if (broker.cordoned()) cordons += fmt::format("Broker {} is cordoned and receives no new partitions.\n", id);
      kept_files += kept_files_text(id, broker);
      const char* state = broker.up() ? "up" : "down";
      rows.push_back({std::to_string(id), state, broker.address, broker.rack, std::to_string(replicas[id]),
                      std::to_string(leaders[id]), software_text(broker.details)});
      objects.push_back(JsonObject()
                            .integer("id", id)
                            .bytes("state", state)
                            .bytes("address", broker.address)
                            .bytes("rack", broker.rack)
                            .integer("replicas", replicas[id])
                            .integer("leaders", leaders[id])
                            .boolean("cordoned", broker.cordoned())
                            .bytes("software", broker.details.software)
                            .bytes("version", broker.details.version)
                            .integer("stray_bytes", kept_bytes(broker, &client::KeptFiles::stray_bytes))
                            .integer("cut_bytes", kept_bytes(broker, &client::KeptFiles::cut_bytes))
                            .text());
    }
    add_table(table(std::move(rows)));
    add_table(cordons);
    if (!kept_files.empty()) add_table(kept_files + "docs/log-directories.md describes when you can delete them.\n");
    json_.raw("brokers", json_array(objects));
  }

  void add_controllers() {
    const client::QuorumDescription& quorum = cluster_.quorum;
    TableRows rows = {{"CONTROLLER", "STATE", "ADDRESS", "LAG"}};
    std::vector<std::string> objects;
    for (const client::QuorumVoter& voter : quorum.voters) {
      const std::string state(controller_state(quorum, voter));
      const std::string address = address_text(voter.host, voter.port);
      const int64_t lag = std::max<int64_t>(quorum.high_watermark - std::max<int64_t>(voter.log_end_offset, 0), 0);
      rows.push_back({std::to_string(voter.id), state, address, std::to_string(lag)});
      objects.push_back(JsonObject()
                            .integer("id", voter.id)
                            .bytes("state", state)
                            .bytes("address", address)
                            .integer("lag", lag)
                            .text());
    }
    add_table(short_table(std::move(rows)));
    json_.raw("controllers", json_array(objects));
  }

  void add_partitions() {
    const PartitionList unhealthy = cluster_.unhealthy_partitions();
    std::map<Health, size_t> counts;
    for (const PartitionState* partition : unhealthy) ++counts[cluster_.health(*partition)];
    // The problems of the brokers already describe the incomplete partitions.
    if (unhealthy.size() > counts[Health::kIncomplete]) {
      add_problem(fmt::format("Unhealthy partitions: {} offline, {} below the minimum ISR, {} only under-replicated.",
                              counts[Health::kOffline], counts[Health::kBelowMinIsr],
                              counts[Health::kUnderReplicated]));
    }
    if (std::ranges::any_of(unhealthy, is_leaderless)) {
      add_problem("Some partitions have no leader. " + leaderless_remedy(cluster_));
    }
    const int64_t reassigning = std::ranges::count_if(cluster_.partitions, &PartitionState::reassigning);
    add_table(health_table(cluster_, unhealthy));
    if (reassigning > 0) add_table(fmt::format("Reassignments in progress: {}\n", reassigning));
    json_.integer("partitions", static_cast<int64_t>(cluster_.partitions.size()))
        .integer("reassignments", reassigning)
        .raw("unhealthy_partitions", health_json(cluster_, unhealthy));
  }

  void add_problem(const std::string& sentence) {
    problems_text_ += printable(sentence) + '\n';
    problems_json_.push_back(json_bytes(sentence));
  }

  void add_warning(const std::string& text) {
    warnings_text_ += "Warning: " + printable(text) + '\n';
    warnings_json_.push_back(json_bytes(text));
  }

  Verdict finish(bool json) {
    const bool healthy = problems_json_.empty();
    json_.raw("healthy", fmt::to_string(healthy)).raw("problems", json_array(problems_json_));
    json_.raw("warnings", json_array(warnings_json_));
    if (json) return {healthy, json_.line()};
    return {healthy, fmt::format("Cluster {} is {}healthy.\n{}{}{}", printable(cluster_.id), healthy ? "" : "not ",
                                 problems_text_, warnings_text_, tables_)};
  }

 private:
  void add_table(const std::string& text) {
    if (!text.empty()) tables_ += '\n' + text;
  }

  const ClusterState& cluster_;
  JsonObject json_;
  std::vector<std::string> problems_json_;
  std::string problems_text_;
  std::vector<std::string> warnings_json_;
  std::string warnings_text_;
  std::string tables_;
};

Error run_cluster_status(Arguments& arguments) {
  return run_check(arguments, [&](client::Admin& admin) -> Expected<Verdict> {
    auto cluster = read_cluster(admin, kNoReplicas);
    if (!cluster) return cluster.error();
    if (Error error = read_faults(admin, *cluster)) return error;
    read_broker_details(admin, *cluster);
    auto unhealthy = [&](const PartitionState& partition) { return cluster->health(partition) != Health::kHealthy; };
    if (Error error = read_min_isr(admin, *cluster, unhealthy)) return error;
    if (Error error = read_controllers(admin, *cluster)) return error;
    StatusReport status(*cluster);
    for (const std::string& problem : cluster_problems(*cluster)) status.add_problem(problem);
    for (const std::string& warning : cluster_warnings(*cluster)) status.add_warning(warning);
    status.add_brokers();
    status.add_controllers();
    status.add_partitions();
    return status.finish(arguments.has("--json"));
  });
}

}  // namespace

Command cluster_status_command() {
  return {
      .name = "cluster status",
      .summary = "Show the brokers, the controllers, their problems and the unhealthy partitions.",
      .options = {kWaitOption, kJsonReportOption},
      .notes =
          "The exit code is 4 if a node or a log directory is down, if a replica is out of sync or lacks records, or\n"
          "if a problem refuses writes, stops uploads or hides records. It is 1 if a query fails.",
      .run = run_cluster_status,
  };
}

}  // namespace pelton::cli
