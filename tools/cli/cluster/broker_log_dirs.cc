// The command broker log-dirs.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/cluster_commands.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

struct BrokerDirectory {
  int32_t broker = -1;
  client::LogDirDescription description;
  client::KeptFiles kept;
};
using BrokerDirectories = std::vector<BrokerDirectory>;

const char* directory_state(const client::LogDirDescription& directory) {
  return !directory.online ? "offline" : directory.cordoned ? "cordoned" : "online";
}

std::string directories_table(const BrokerDirectories& directories) {
  auto known = [](int64_t bytes) { return bytes < 0 ? "" : size_text(static_cast<uint64_t>(bytes)); };
  TableRows rows = {{"BROKER", "DIRECTORY", "STATE", "REPLICAS", "SIZE", "FREE", "CAPACITY", "STRAY", "CUT"}};
  for (const auto& [id, directory, kept] : directories) {
    uint64_t bytes = 0;
    for (const client::StoredReplica& replica : directory.replicas) bytes += static_cast<uint64_t>(replica.bytes);
    rows.push_back({std::to_string(id), directory.path, directory_state(directory),
                    std::to_string(directory.replicas.size()), size_text(bytes), known(directory.usable_bytes),
                    known(directory.total_bytes), known(kept.stray_bytes), known(kept.cut_bytes)});
  }
  return table(std::move(rows));
}

std::string stored_replicas_table(const BrokerDirectories& directories) {
  TableRows rows = {{"BROKER", "DIRECTORY", "PARTITION", "SIZE", "LAG", "STATE"}};
  for (const auto& [id, directory, kept] : directories) {
    for (const client::StoredReplica& replica : directory.replicas) {
      rows.push_back({std::to_string(id), directory.path, partition_label(replica.partition),
                      size_text(static_cast<uint64_t>(replica.bytes)), std::to_string(replica.offset_lag),
                      replica.future ? "future" : "current"});
    }
  }
  return table(std::move(rows));
}

std::string directories_json(const BrokerDirectories& directories) {
  std::string lines;
  for (const auto& [id, directory, kept] : directories) {
    std::vector<std::string> replicas;
    replicas.reserve(directory.replicas.size());
    for (const client::StoredReplica& replica : directory.replicas) {
      replicas.push_back(partition_object(replica.partition)
                             .integer("bytes", replica.bytes)
                             .integer("offset_lag", replica.offset_lag)
                             .raw("future", fmt::to_string(replica.future))
                             .text());
    }
    lines += JsonObject()
                 .integer("broker", id)
                 .bytes("path", directory.path)
                 .bytes("state", directory_state(directory))
                 .integer("total_bytes", directory.total_bytes)
                 .integer("usable_bytes", directory.usable_bytes)
                 .integer("stray_bytes", kept.stray_bytes)
                 .integer("cut_bytes", kept.cut_bytes)
                 .raw("replicas", json_array(replicas))
                 .line();
  }
  return lines;
}

Error run_broker_log_dirs(Arguments& arguments) {
  BrokerIds ids = broker_ids_option(arguments, "--broker");
  auto admin = cluster_admin(Clients(arguments));
  if (!admin) return admin.error();
  ListedReplicas listed = arguments.has("--topic") ? kNoReplicas : kAllReplicas;
  for (const std::string& name : arguments.texts("--topic")) {
    auto topic = admin->describe_topic(name);
    if (!topic)
      return topic.error().code() == ErrorCode::kUnknownTopicOrPartition ? no_such_topic(name) : topic.error();
    for (const client::PartitionInfo& info : topic->partitions) listed->push_back({name, info.partition});
  }
  auto cluster = read_brokers(*admin, listed);
  if (!cluster) return cluster.error();
  if (ids.empty()) {
    for (const auto& entry : cluster->brokers) ids.push_back(entry.first);
  }
  std::erase_if(cluster->brokers, [&](const auto& entry) { return !has_id(ids, entry.first); });
  read_broker_details(*admin, *cluster);
  BrokerDirectories directories;
  std::string missing;
  for (int32_t id : ids) {
    if (Error error = check_up(*cluster, id)) missing += (missing.empty() ? "" : "; ") + error.message();
    for (client::LogDirDescription& directory : cluster->brokers[id].log_dirs) {
      std::ranges::sort(directory.replicas, [](const auto& a, const auto& b) { return a.partition < b.partition; });
      const client::KeptFiles kept = cluster->brokers[id].details.kept_files[directory.path];
      directories.push_back({id, std::move(directory), kept});
    }
  }
  auto* show = listed || arguments.has("--replicas") ? stored_replicas_table : directories_table;
  if (Error error = print(arguments.has("--json") ? directories_json(directories) : show(directories))) return error;
  return missing.empty() ? Error() : Error(ErrorCode::kNetwork, missing);
}

}  // namespace

Command broker_log_dirs_command() {
  return {
      .name = "broker log-dirs",
      .summary = "Show the log directories, their free space and their replicas.",
      .positional = "--broker",
      .options =
          {
              {"--broker", "ID", "A broker to show (default: all).", true},
              {"--replicas", "", "List each replica."},
              {"--topic", "TOPIC", "List the replicas of this topic.", true},
              {"--json", "", "Print each directory as a JSON object on one line."},
          },
      .notes =
          "STRAY and CUT are the sizes of the *-stray directories and *.cut files, if the broker can tell.\n"
          "If a broker is down, the command shows the others, names it, and exits with 1.",
      .run = run_broker_log_dirs,
  };
}

}  // namespace pelton::cli
