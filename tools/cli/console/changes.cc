// The routes that need --allow-writes.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/java_values.h"
#include "tools/cli/console/routes.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/group_reader.h"
#include "tools/cli/operations/offset_reset.h"
#include "tools/cli/operations/topic_selection.h"
#include "tools/cli/rules/whole_number.h"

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

ResetTarget read_reset_target(Query& query) {
  std::vector<ResetTarget> targets;
  if (query.flag("start", false)) targets.push_back({ResetTarget::kStart});
  if (query.flag("end", false)) targets.push_back({ResetTarget::kEnd});
  if (const auto offset = query.number("offset")) targets.push_back({ResetTarget::kOffset, *offset});
  if (const auto time = query.number("time")) targets.push_back({ResetTarget::kTime, *time});
  if (targets.size() == 1) return targets[0];
  query.reject("exactly one of start, end, offset and time is required");
  return {};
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
  for (const auto& [name, value] : named_values(query, config)) {
    topic.configs[std::string(java_trim(name))] = java_trim(*value);
  }
  if (Error error = query.check()) return error;
  if (Error error = backend.admin.create_topic(topic)) return with_number_advice(error, topic.configs);
  backend.cluster.invalidate();
  return JsonObject().line();
}

// The route only returns the new offsets unless `execute` is true.
Body reset_offsets_route(Backend& backend, Query& query) {
  const std::string id = query.required_text("group");
  const SelectedTopic topic = read_selection(query);
  const ResetTarget target = read_reset_target(query);
  const bool execute = query.flag("execute", false);
  if (Error error = query.check()) return error;
  const auto description = describe_existing_group(backend.admin, id);
  if (!description) return description.error();
  const auto group = offsets_of_inactive_group(backend.admin, *description);
  if (!group) return group.error();
  const auto commits = group->read();
  if (!commits) return commits.error();
  const auto partitions = selected_partitions(backend.admin, {topic});
  if (!partitions) return partitions.error();
  const auto plan = plan_reset(backend.admin, *partitions, *commits, target);
  if (!plan) return plan.error();
  if (execute) {
    Error error = commit_reset(*group, *plan);
    backend.groups.invalidate();  // Even a failed reset may have changed some partitions.
    if (error) return error;
  }
  std::vector<std::string> items;
  for (const PlannedReset& step : *plan) {
    items.push_back(partition_object(step.partition)
                        .integer("offset", step.offset)
                        .integer("start", step.start)
                        .integer_or_null("current", step.current)
                        .integer_or_null("skipped", step.skipped())
                        .boolean("outside_log", step.clamped)
                        .text());
  }
  return JsonObject().raw("items", json_array(items)).line();
}

}  // namespace pelton::cli::console
