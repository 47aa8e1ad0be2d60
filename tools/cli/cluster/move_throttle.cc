#include "tools/cli/cluster/move_throttle.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/cli/base/terminal.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

constexpr const char* kLeaderList = "leader.replication.throttled.replicas";
constexpr const char* kFollowerList = "follower.replication.throttled.replicas";
constexpr const char* kLeaderRate = "leader.replication.throttled.rate";
constexpr const char* kFollowerRate = "follower.replication.throttled.rate";
constexpr const char* kDirectoryRate = "replica.alter.log.dirs.io.max.bytes.per.second";

// Maps a topic and the name of a list to entries of the form PARTITION:BROKER.
using ThrottleLists = std::map<std::string, std::map<std::string, std::set<std::string>>>;

// Writes the lists of these topics. Present entries remain only if their partitions are being reassigned.
Error write_throttle_lists(client::Admin& admin, ThrottleLists lists) {
  std::vector<std::string> topics;
  for (const auto& entry : lists) topics.push_back(entry.first);
  auto settings = admin.topic_settings(topics, {kLeaderList, kFollowerList});
  if (!settings) return settings.error();
  auto running = admin.list_reassignments();
  if (!running) return running.error();
  for (auto& [topic, values] : *settings) {
    client::ConfigChanges changes;
    for (const char* key : {kLeaderList, kFollowerList}) {
      std::string& present = values[key];
      std::erase(present, ' ');
      if (present == "*") continue;
      std::set<std::string>& entries = lists[topic][key];
      for (const std::string& entry : comma_separated(present)) {
        const int64_t index = parse_integer(entry.substr(0, entry.find(':'))).value_or(-1);
        if (running->contains({topic, static_cast<int32_t>(index)})) entries.insert(entry);
      }
      const std::string wanted = fmt::format("{}", fmt::join(entries, ","));
      if (wanted != present) changes[key] = entries.empty() ? std::nullopt : std::optional(wanted);
    }
    if (changes.empty()) continue;
    Error error = admin.alter_configs({client::ConfigResourceType::kTopic, topic}, changes);
    if (error && error.code() != ErrorCode::kUnknownTopicOrPartition) return error;
  }
  return {};
}

Error write_throttle_rates(client::Admin& admin, int32_t broker, const client::ConfigChanges& rates) {
  if (rates.empty()) return {};
  return admin.alter_configs({client::ConfigResourceType::kBroker, std::to_string(broker)}, rates);
}

}  // namespace

Error set_throttles(client::Admin& admin, std::span<const Move> moves, int64_t bytes_per_second) {
  const std::string rate = std::to_string(bytes_per_second);
  ThrottleLists lists;
  std::map<int32_t, client::ConfigChanges> rates;
  for (const Move& move : moves) {
    for (const auto& [broker, path] : move.log_dirs) rates[broker][kDirectoryRate] = rate;
    if (move.added().empty()) continue;
    const client::TopicPartition& id = move.partition->id;
    auto add = [&](const BrokerIds& brokers, const char* list, const char* key) {
      for (int32_t broker : brokers) {
        lists[id.topic][list].insert(fmt::format("{}:{}", id.partition, broker));
        rates[broker][key] = rate;
      }
    };
    add(move.partition->original(), kLeaderList, kLeaderRate);
    add(move.added(), kFollowerList, kFollowerRate);
  }
  if (rates.empty()) return {};
  auto cluster = read_brokers(admin, kNoReplicas);
  if (!cluster) return cluster.error();
  for (const auto& [broker, changes] : rates) {
    // Only a broker itself accepts changes to its settings.
    if (!cluster->is_up(broker)) continue;
    if (Error error = write_throttle_rates(admin, broker, changes)) return error;
  }
  return write_throttle_lists(admin, lists);
}

Error remove_idle_throttles(client::Admin& admin) {
  auto cluster = read_cluster(admin, kAllReplicas);
  if (!cluster) return cluster.error();
  ThrottleLists lists;
  for (const PartitionState& partition : cluster->partitions) lists.try_emplace(partition.id.topic);
  if (Error error = write_throttle_lists(admin, lists)) return error;
  auto running = admin.list_reassignments();
  if (!running) return running.error();
  auto receives_copy = [](const client::LogDirDescription& directory) {
    return std::ranges::any_of(directory.replicas, &client::StoredReplica::future);
  };
  for (const auto& [id, broker] : cluster->brokers) {
    if (!broker.up()) {
      report(fmt::format("warning: broker {} is down, so it keeps any throttle rates until the next move ends", id));
      continue;
    }
    client::ConfigChanges rates;
    if (running->empty()) rates = {{kLeaderRate, std::nullopt}, {kFollowerRate, std::nullopt}};
    if (std::ranges::none_of(broker.log_dirs, receives_copy)) rates[kDirectoryRate] = std::nullopt;
    if (Error error = write_throttle_rates(admin, id, rates)) return error;
  }
  return {};
}

}  // namespace pelton::cli
