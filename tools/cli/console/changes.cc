// The routes that need --allow-writes.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/console/routes.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/topic_selection.h"

namespace pelton::cli::console {
namespace {

// Splits lines of the form NAME=VALUE. The result points into `text`.
std::vector<client::Header> named_values(Query& query, std::string_view text) {
  std::vector<client::Header> pairs;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    if (line.empty()) continue;
    const size_t equals = line.find('=');
    if (equals == std::string_view::npos) query.reject(fmt::format("'{}' must have the form NAME=VALUE", line));
    pairs.push_back({line.substr(0, equals), line.substr(equals + 1)});
  }
  return pairs;
}

SelectedTopic read_selection(Query& query) {
  SelectedTopic topic;
  topic.name = query.required_text("topic");
  if (const auto index = query.number("partition", INT32_MAX)) topic.partitions = {static_cast<int32_t>(*index)};
  return topic;
}

// Returns the offsets at `time`, or else `offset` clamped to each log.
Expected<PartitionNumbers> reset_targets(client::Admin& admin, const SelectedTopic& topic, std::optional<int64_t> time,
                                         int64_t offset) {
  const auto partitions = selected_partitions(admin, {topic});
  if (!partitions) return partitions.error();
  auto targets = admin.end_offsets(*partitions);
  if (!targets) return targets;
  auto starts = time ? admin.offsets_for_time(*partitions, *time) : admin.beginning_offsets(*partitions);
  if (!starts) return starts;
  for (const auto& [id, start] : *starts) (*targets)[id] = std::max(start, std::min(offset, (*targets)[id]));
  return targets;
}

Error commit_targets(client::Admin& admin, const client::GroupDescription& group, const PartitionNumbers& targets) {
  if (group.type == "share") return admin.alter_share_group_offsets(group.id, targets);
  std::map<TopicPartition, client::CommittedOffset> commits;
  for (const auto& [id, offset] : targets) commits[id].offset = offset;
  return admin.alter_group_offsets(group.id, commits);
}

}  // namespace

Body produce_route(Backend& backend, Query& query) {
  const SelectedTopic topic = read_selection(query);
  const auto key = query.text("key"), value = query.text("value");
  const std::string headers = query.text("headers").value_or("");
  client::ProducerRecord record{topic.name, key, value, named_values(query, headers)};
  if (!topic.partitions.empty()) record.partition = topic.partitions[0];
  if (Error error = query.check()) return error;
  // The producer would wait for a missing topic or partition.
  if (Error error = selected_partitions(backend.admin, {topic}).error()) return error;
  const client::DeliveryFuture delivery = backend.pool.producer().send(record);
  if (!delivery.wait_for(std::chrono::seconds(20))) {
    return Error(ErrorCode::kTimedOut, "the broker has not acknowledged the record, which may still be written");
  }
  const auto written = delivery.get();
  if (!written) return written.error();
  return JsonObject().integer("partition", written->partition).integer("offset", written->offset).line();
}

Body create_topic_route(Backend& backend, Query& query) {
  client::NewTopic topic;
  topic.name = query.required_text("topic");
  topic.partitions = static_cast<int32_t>(query.number("partitions", INT32_MAX).value_or(-1));
  topic.replication_factor = static_cast<int16_t>(query.number("replicas", INT16_MAX).value_or(-1));
  const std::string config = query.text("config").value_or("");
  for (const auto& [name, value] : named_values(query, config)) topic.configs[std::string(name)] = *value;
  if (Error error = query.check()) return error;
  if (Error error = backend.admin.create_topic(topic)) return error;
  backend.cluster.invalidate();
  return JsonObject().line();
}

// The route only returns the new offsets unless `execute` is true.
Body reset_offsets_route(Backend& backend, Query& query) {
  const std::string id = query.required_text("group");
  const SelectedTopic topic = read_selection(query);
  const auto offset = query.number("offset"), time = query.number("time");
  const bool execute = query.flag("execute", false);
  if (offset.has_value() == time.has_value()) query.reject("either offset or time is required");
  if (Error error = query.check()) return error;
  const auto group = backend.admin.describe_group(id);
  if (!group) return group.error();
  if (!group->members.empty()) return Error(ErrorCode::kNonEmptyGroup, "the group is active; stop its consumers first");
  const auto targets = reset_targets(backend.admin, topic, time, offset.value_or(0));
  if (!targets) return targets.error();
  if (execute) {
    if (Error error = commit_targets(backend.admin, *group, *targets)) return error;
    backend.groups.invalidate();
  }
  std::vector<std::string> items;
  for (const auto& [each, target] : *targets) items.push_back(partition_object(each).integer("offset", target).text());
  return JsonObject().raw("items", json_array(items)).line();
}

}  // namespace pelton::cli::console
