// The topic commands: list, create, describe, add-partitions and delete.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "reactor/base/printable.h"
#include "tools/cli/admin/admin_commands.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/rules/whole_number.h"

namespace pelton::cli {
namespace {

std::string broker_list(const std::vector<int32_t>& ids) { return fmt::format("{}", fmt::join(ids, ",")); }

using TieredLeaders = std::map<client::TopicPartition, client::TieredReplica>;

// The rest of the description needs fewer permissions, so a failure is only reported.
TieredLeaders describe_tiered_leaders(client::Admin& admin, const client::TopicDescription& topic,
                                      const Arguments::Pairs& configs) {
  const auto enabled = configs.find("remote.storage.enable");
  if (enabled == configs.end() || enabled->second != "true") return {};
  std::map<int32_t, std::vector<client::TopicPartition>> by_leader;
  for (const client::PartitionInfo& info : topic.partitions) {
    if (info.leader >= 0) by_leader[info.leader].push_back({topic.name, info.partition});
  }
  TieredLeaders all;
  for (const auto& [leader, partitions] : by_leader) {
    if (auto described = admin.describe_tiering(leader, partitions)) {
      all.merge(*described);
    } else {
      report(fmt::format("the sizes on broker {} are unknown: {}", leader,
                         explain_denial(described.error(), "Describe on the cluster").message()));
    }
  }
  return all;
}

// A number is -1 if it is unknown.
struct PartitionExtent {
  int64_t start = -1;
  int64_t end = -1;
  int64_t bytes = -1;  // The size of the leader's local log.
};
using PartitionExtents = std::map<int32_t, PartitionExtent>;

Error add_leader_sizes(client::Admin& admin, const std::vector<client::TopicPartition>& partitions,
                       const std::map<int32_t, int32_t>& leaders, PartitionExtents& extents) {
  std::vector<int32_t> brokers;
  for (const auto& [partition, leader] : leaders) {
    if (std::ranges::count(brokers, leader) == 0) brokers.push_back(leader);
  }
  auto described = admin.describe_log_dirs(brokers, partitions);
  if (!described) return described.error();
  Error failure;
  for (const auto& [broker, directories] : *described) {
    if (!directories) {
      failure = directories.error();
      continue;
    }
    for (const client::LogDirDescription& directory : *directories) {
      for (const client::StoredReplica& replica : directory.replicas) {
        const auto leader = leaders.find(replica.partition.partition);
        if (replica.future || leader == leaders.end() || leader->second != broker) continue;
        extents[leader->first].bytes = replica.bytes;
      }
    }
  }
  return failure;
}

// The description matters most while a partition is failing, so an error here is only a warning.
PartitionExtents describe_extents(client::Admin& admin, const client::TopicDescription& topic) {
  PartitionExtents extents;
  std::vector<client::TopicPartition> online;
  std::map<int32_t, int32_t> leaders;
  for (const client::PartitionInfo& info : topic.partitions) {
    extents[info.partition] = {};
    if (info.leader < 0) continue;
    online.push_back({topic.name, info.partition});
    leaders[info.partition] = info.leader;
  }
  auto starts = admin.beginning_offsets(online);
  if (auto ends = starts ? admin.end_offsets(online) : starts) {
    for (const auto& [id, end] : *ends) extents[id.partition] = {.start = (*starts)[id], .end = end};
  } else {
    report("warning: the offsets are unknown: " + ends.error().message());
  }
  if (Error error = add_leader_sizes(admin, online, leaders, extents)) {
    report(error.code() == ErrorCode::kClusterAuthorizationFailed
               ? "warning: sizes are shown only with Describe on the cluster"
               : "warning: some sizes are unknown: " + error.message());
  }
  return extents;
}

std::string tiering_json(const client::TieredReplica& replica) {
  const bool known = replica.remote_bytes >= 0;
  return JsonObject()
      .integer("local_bytes", replica.local_bytes)
      .raw("remote_bytes", known ? std::to_string(replica.remote_bytes) : "null")
      .raw("copy_lag_bytes", known ? std::to_string(replica.copy_lag_bytes) : "null")
      .raw("local_only_bytes", ResultTable::Cell(replica.local_only_bytes).json)
      .raw("restore_loss_offsets", ResultTable::Cell(replica.restore_loss_offsets).json)
      .raw("last_error", replica.last_error.empty() ? "null" : json_bytes(replica.last_error))
      .text();
}

std::string tiering_text(const TieredLeaders& tiered) {
  if (tiered.empty()) return "";
  TableRows rows = {
      {"PARTITION", "LOCAL-SIZE", "REMOTE-SIZE", "UPLOAD-LAG", "LOCAL-ONLY", "RESTORE-LOSS-OFFSETS", "LAST-ERROR"}};
  for (const auto& [id, replica] : tiered) {
    const bool known = replica.remote_bytes >= 0;
    rows.push_back({std::to_string(id.partition), size_text(static_cast<uint64_t>(replica.local_bytes)),
                    known ? size_text(static_cast<uint64_t>(replica.remote_bytes)) : "",
                    known ? size_text(static_cast<uint64_t>(replica.copy_lag_bytes)) : "",
                    replica.local_only_bytes < 0 ? "" : size_text(static_cast<uint64_t>(replica.local_only_bytes)),
                    ResultTable::Cell(replica.restore_loss_offsets).text, replica.last_error});
  }
  return '\n' + table(rows);
}

std::string topic_json(const client::TopicDescription& topic, const Arguments::Pairs& configs,
                       const std::vector<int32_t>& down_brokers, const TieredLeaders& tiered,
                       const PartitionExtents& extents) {
  JsonObject settings;
  for (const auto& [name, value] : configs) settings.bytes(name, value);
  std::vector<std::string> partitions;
  partitions.reserve(topic.partitions.size());
  for (const client::PartitionInfo& info : topic.partitions) {
    std::vector<int32_t> down = info.replicas;
    std::erase_if(down, [&](int32_t id) { return std::ranges::count(down_brokers, id) == 0; });
    JsonObject object;
    object.integer("partition", info.partition)
        .integer("leader", info.leader)
        .raw("replicas", json_array({broker_list(info.replicas)}))
        .raw("isr", json_array({broker_list(info.in_sync_replicas)}));
    const PartitionExtent& extent = extents.at(info.partition);
    object.raw("log_start_offset", ResultTable::Cell(extent.start).json)
        .raw("log_end_offset", ResultTable::Cell(extent.end).json)
        .raw("size_bytes", ResultTable::Cell(extent.bytes).json);
    if (!down.empty()) object.raw("down_replicas", json_array({broker_list(down)}));
    const auto leader = tiered.find({topic.name, info.partition});
    if (leader != tiered.end()) object.raw("tiering", tiering_json(leader->second));
    partitions.push_back(object.text());
  }
  return JsonObject()
      .bytes("topic", topic.name)
      .bytes("id", topic.id)
      .raw("internal", topic.internal ? "true" : "false")
      .raw("configs", settings.text())
      .raw("partitions", json_array(partitions))
      .line();
}

std::string topic_text(const client::TopicDescription& topic, const Arguments::Pairs& configs,
                       const PartitionExtents& extents) {
  TableRows summary = {{"Topic:", topic.name}, {"ID:", topic.id}};
  for (const auto& [name, value] : configs) summary.push_back({"Config:", fmt::format("{}={}", name, value)});
  TableRows rows = {{"PARTITION", "LEADER", "REPLICAS", "ISR", "LOG-START-OFFSET", "LOG-END-OFFSET", "SIZE"}};
  for (const client::PartitionInfo& info : topic.partitions) {
    const PartitionExtent& extent = extents.at(info.partition);
    rows.push_back({std::to_string(info.partition), info.leader < 0 ? "" : std::to_string(info.leader),
                    broker_list(info.replicas), broker_list(info.in_sync_replicas),
                    ResultTable::Cell(extent.start).text, ResultTable::Cell(extent.end).text,
                    extent.bytes < 0 ? "" : size_text(static_cast<uint64_t>(extent.bytes))});
  }
  return table(summary) + '\n' + table(rows);
}

Error run_topic_list(Arguments& arguments) {
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto topics = admin->list_topics();
  if (!topics) return topics.error();
  std::string text;
  for (const client::TopicDescription& topic : *topics) {
    if (topic.internal && arguments.has("--exclude-internal")) continue;
    auto partitions = static_cast<int64_t>(topic.partitions.size());
    text += arguments.has("--json") ? JsonObject().bytes("topic", topic.name).integer("partitions", partitions).line()
                                    : printable(topic.name) + '\n';
  }
  return print(text);
}

Error run_topic_create(Arguments& arguments) {
  client::NewTopic topic{
      .name = arguments.required_text("--topic"),
      .partitions = static_cast<int32_t>(arguments.number("--partitions", 1, INT32_MAX).value_or(-1)),
      .replication_factor = static_cast<int16_t>(arguments.number("--replication-factor", 1, INT16_MAX).value_or(-1)),
      .configs = arguments.pairs("--config"),
  };
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  Error error = with_number_advice(admin->create_topic(topic), topic.configs);
  if (error && !(error.code() == ErrorCode::kTopicAlreadyExists && arguments.has("--if-not-exists"))) return error;
  return print_outcome(arguments, JsonObject().bytes("topic", topic.name).boolean("created", !error),
                       error ? "" : fmt::format("Created topic {}.", topic.name));
}

Error run_topic_describe(Arguments& arguments) {
  std::string name = arguments.required_text("--topic");
  Clients clients(arguments);
  auto admin = clients.admin();
  if (!admin) return admin.error();
  auto topic = admin->describe_topic(name);
  if (topic.error().code() == ErrorCode::kUnknownTopicOrPartition) return no_such_topic(name);
  if (!topic) return topic.error();
  auto configs = admin->topic_configs(name);
  if (!configs) return configs.error();
  auto details = clients.admin_with_timeout();
  if (!details) return details.error();
  const PartitionExtents extents = describe_extents(*details, *topic);
  const TieredLeaders tiered = describe_tiered_leaders(*admin, *topic, *configs);
  return print(arguments.has("--json") ? topic_json(*topic, *configs, clients.down_brokers(), tiered, extents)
                                       : topic_text(*topic, *configs, extents) + tiering_text(tiered));
}

Error add_partitions(Arguments& arguments) {
  std::string name = arguments.required_text("--topic");
  int64_t total = arguments.required_number("--total", 1, INT32_MAX);
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  auto topic = admin->describe_topic(name);
  if (topic.error().code() == ErrorCode::kUnknownTopicOrPartition) return no_such_topic(name);
  if (!topic) return topic.error();
  if (topic->internal) {
    return {ErrorCode::kInvalidTopic,
            fmt::format("topic '{}' is internal; with more partitions, coordinators would not find their state", name)};
  }
  int64_t old = std::ssize(topic->partitions);
  if (total < old) {
    return {ErrorCode::kInvalidPartitions,
            fmt::format("topic '{}' has {} partitions, and none can be removed", name, old)};
  }
  if (total > old) {
    std::string plan = fmt::format(
        "This grows topic {} from {} to {} partitions for good. Keys will map to other partitions.", name, old, total);
    if (Error error = confirm(arguments, plan)) return error;
    if (Error error = admin->create_partitions(name, static_cast<int32_t>(total))) return error;
  }
  return print_outcome(arguments,
                       JsonObject().bytes("topic", name).integer("partitions", total).integer("added", total - old),
                       fmt::format("Topic {} has {} partition{}.", name, total, total == 1 ? "" : "s"));
}

Error confirm_topic_deletion(const Arguments& arguments, client::Admin& admin, const std::string& name) {
  auto topic = admin.describe_topic(name);
  if (!topic) return topic.error();
  size_t count = topic->partitions.size();
  return confirm(arguments, fmt::format("This deletes topic {} and all records in its {} partition{}.", name, count,
                                        count == 1 ? "" : "s"));
}

Error run_topic_delete(Arguments& arguments) {
  std::string name = arguments.required_text("--topic");
  auto admin = Clients(arguments).admin();
  if (!admin) return admin.error();
  Error error = typed_at_prompt() ? confirm_topic_deletion(arguments, *admin, name) : Error();
  if (!error) error = admin->delete_topic(name);
  if (error && error.code() != ErrorCode::kUnknownTopicOrPartition) return error;
  if (error && !arguments.has("--if-exists")) return no_such_topic(name);
  return print_outcome(arguments, JsonObject().bytes("topic", name).boolean("deleted", !error),
                       error ? "" : fmt::format("Deleted topic {}.", name));
}

}  // namespace

Command topic_list_command() {
  return {
      .name = "topic list",
      .summary = "List the topics.",
      .options =
          {
              {"--exclude-internal", "", "Omit internal topics such as __consumer_offsets."},
              {"--json", "", "Print each topic as a JSON object on one line."},
          },
      .run = run_topic_list,
  };
}

Command topic_create_command() {
  return {
      .name = "topic create",
      .summary = "Create a topic.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC", "The topic to create."},
              {"--partitions", "N", "The number of partitions (default: the broker's num.partitions)."},
              {"--replication-factor", "N", "The number of replicas (default: default.replication.factor)."},
              {"--config", "NAME=VALUE", "Set a topic configuration, such as retention.ms.", true},
              {"--if-not-exists", "", "Succeed if the topic exists already."},
              kJsonLinesOption,
          },
      .run = run_topic_create,
  };
}

Command topic_describe_command() {
  return {
      .name = "topic describe",
      .summary = "Show the configuration, partitions, offsets and sizes of a topic.",
      .positional = "--topic",
      .options = {{"--topic", "TOPIC", "The topic to describe."}, {"--json", "", "Print a JSON object."}},
      .run = run_topic_describe,
  };
}

Command topic_add_partitions_command() {
  return {
      .name = "topic add-partitions",
      .summary = "Add partitions to a topic.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC", "The topic to add partitions to."},
              {"--total", "N", "The number of partitions that the topic has afterwards."},
              kYesOption,
              kJsonLinesOption,
          },
      .run = [](Arguments& arguments) { return explain_denial(add_partitions(arguments), "Alter on the topic"); },
  };
}

Command topic_delete_command() {
  return {
      .name = "topic delete",
      .summary = "Delete a topic and its records.",
      .positional = "--topic",
      .options =
          {
              {"--topic", "TOPIC", "The topic to delete. It is a name, not a pattern."},
              {"--if-exists", "", "Succeed if the topic does not exist."},
              kYesOption,
              kJsonLinesOption,
          },
      .run = run_topic_delete,
  };
}

}  // namespace pelton::cli
