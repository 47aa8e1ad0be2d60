// The command cluster load.
#include <fmt/format.h>

#include <chrono>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/cluster_commands.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"
#include "tools/cli/operations/load_report.h"
#include "tools/cli/operations/load_sampler.h"

namespace pelton::cli {
namespace {

std::string traffic_cell(uint64_t rate, bool is_known) { return is_known ? size_text(rate) + "/s" : ""; }

std::string broker_traffic_table(const LoadReport& report, bool sampled) {
  TableRows rows = {{"BROKER", "AS-LEADER", "AS-FOLLOWER", "REPLICAS", "LEADERS", "SIZE"}};
  for (const auto& [id, load] : report.brokers) {
    const bool is_known = sampled && report.cluster.is_up(id);
    rows.push_back({std::to_string(id), traffic_cell(load.leader_rate, is_known),
                    traffic_cell(load.follower_rate, is_known), std::to_string(load.replicas),
                    std::to_string(load.leaders), size_text(load.bytes)});
  }
  return table(std::move(rows));
}

std::string disk_use_table(const ClusterState& cluster) {
  TableRows rows = {{"BROKER", "DIRECTORY", "DISK-USED", "DISK-FREE"}};
  for (const auto& [id, broker] : cluster.brokers) {
    if (broker.log_dirs.empty()) rows.push_back({std::to_string(id), "", "unknown", "unknown"});
    for (const client::LogDirDescription& directory : broker.log_dirs) {
      std::string used = directory.online ? "unknown" : "offline", free = used;
      if (const auto use = disk_use(directory)) {
        const double share = static_cast<double>(use->used) / static_cast<double>(use->used + use->free);
        used = fmt::format("{} ({:.0f}%)", size_text(use->used), 100 * share);
        free = size_text(use->free);
      }
      rows.push_back({std::to_string(id), directory.path, used, free});
    }
  }
  return table(std::move(rows));
}

std::string ranking_table(std::string_view title, const std::vector<PartitionState>& partitions, bool sampled) {
  if (partitions.empty()) return {};
  TableRows rows = {{std::string(title), "WRITES", "SIZE", "LEADER", "REPLICAS"}};
  for (const PartitionState& partition : partitions) {
    rows.push_back({partition_label(partition.id), traffic_cell(partition.write_rate, sampled),
                    size_text(partition.bytes), partition.leader < 0 ? "" : std::to_string(partition.leader),
                    ids_text(partition.replicas)});
  }
  return "\n" + table(std::move(rows));
}

std::string load_report_text(const LoadReport& report, std::chrono::seconds sample) {
  const bool sampled = sample.count() > 0;
  std::string text = broker_traffic_table(report, sampled) + "\n" + disk_use_table(report.cluster) +
                     ranking_table("BUSIEST", report.busiest, sampled) +
                     ranking_table("LARGEST", report.largest, sampled) + "\n" + down_brokers_text(report.cluster);
  if (!sampled) {
    text += "The traffic was not measured.\n";
  } else if (report.busiest.empty()) {
    text += fmt::format("No partition was written to in {} s. Use --sample to measure for longer.\n", sample.count());
  } else {
    text += fmt::format("Rates are estimates from {} s of the leaders' log sizes and offsets.\n", sample.count());
  }
  return text +
         "A broker's size is an estimate: each partition counts with its largest replica, without tiered data.\n";
}

std::string ranking_json(const std::vector<PartitionState>& partitions) {
  std::vector<std::string> objects;
  objects.reserve(partitions.size());
  for (const PartitionState& partition : partitions) objects.push_back(partition_load_json(partition).text());
  return json_array(objects);
}

std::string load_report_json(const LoadReport& report, std::chrono::seconds sample) {
  std::vector<std::string> brokers;
  for (const auto& [id, broker] : report.cluster.brokers) {
    std::vector<std::string> disks;
    disks.reserve(broker.log_dirs.size());
    for (const client::LogDirDescription& directory : broker.log_dirs) disks.push_back(disk_use_json(directory).text());
    brokers.push_back(broker_load_json(report, id).raw("disks", json_array(disks)).text());
  }
  return JsonObject()
      .integer("sample_seconds", sample.count())
      .raw("brokers", json_array(brokers))
      .raw("busiest", ranking_json(report.busiest))
      .raw("largest", ranking_json(report.largest))
      .line();
}

Error run_cluster_load(Arguments& arguments) {
  const std::chrono::seconds sample = sample_duration(arguments);
  auto admin = cluster_admin(Clients(arguments));
  if (!admin) return admin.error();
  const auto report = read_load(*admin, sample);
  if (!report) return report.error();
  return print(arguments.has("--json") ? load_report_json(*report, sample) : load_report_text(*report, sample));
}

}  // namespace

Command cluster_load_command() {
  return {
      .name = "cluster load",
      .summary = "Show the brokers' write traffic and disks, and the busiest and largest partitions.",
      .options = {kSampleOption, kJsonReportOption},
      .notes =
          "Rates are estimates of the stored bytes per second, after compression. A follower counts with the rate of\n"
          "its leader. Used and free space describe the file system, which several directories may share.\n"
          "The command needs Describe on the cluster and on all topics.",
      .run = run_cluster_load,
  };
}

}  // namespace pelton::cli
