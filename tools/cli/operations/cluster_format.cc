#include "tools/cli/operations/cluster_format.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "reactor/base/printable.h"

namespace pelton::cli {
namespace {

const char* health_name(Health health) {
  constexpr const char* kNames[] = {"offline", "below-min-isr", "under-replicated", "incomplete", "healthy"};
  return kNames[static_cast<size_t>(health)];
}

}  // namespace

std::string address_text(const std::string& host, int32_t port) {
  if (host.empty()) return {};
  return host.contains(':') ? fmt::format("[{}]:{}", host, port) : fmt::format("{}:{}", host, port);
}

std::string ids_text(const BrokerIds& ids) { return fmt::format("{}", fmt::join(ids, ",")); }

std::string ids_json(const BrokerIds& ids) { return json_array({ids_text(ids)}); }

std::string size_text(uint64_t bytes) {
  constexpr const char* kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB"};
  auto value = static_cast<double>(bytes);
  size_t unit = 0;
  for (; value >= 1024 && unit + 1 < std::size(kUnits); ++unit) value /= 1024;
  return fmt::format("{:.{}f} {}", value, unit == 0 ? 0 : 1, kUnits[unit]);
}

std::string count_text(size_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string partition_label(const client::TopicPartition& partition) {
  return fmt::format("{}-{}", partition.topic, partition.partition);
}

std::string partition_argument(const client::TopicPartition& partition) {
  return fmt::format("{}:{}", partition.topic, partition.partition);
}

JsonObject partition_object(const client::TopicPartition& partition) {
  return JsonObject().bytes("topic", partition.topic).integer("partition", partition.partition);
}

JsonObject with_backlog(JsonObject object, const Backlog& backlog) {
  return object.integer_or_null("lag", backlog.lag)
      .integer_or_null("lost", backlog.lost)
      .integer_or_null("age_ms", backlog.age_ms)
      .integer_or_null("expires_in_ms", backlog.expires_in_ms == kNeverExpires ? -1 : backlog.expires_in_ms);
}

std::string short_table(TableRows rows) {
  constexpr size_t kMaxLines = 51;
  if (rows.size() <= 1) return {};
  if (rows.size() <= kMaxLines) return table(std::move(rows));
  const size_t omitted = rows.size() - kMaxLines;
  rows.resize(kMaxLines);
  return table(std::move(rows)) + fmt::format("... and {} more, which --json lists.\n", omitted);
}

std::string errors_table(const client::PartitionErrors& errors) {
  TableRows rows = {{"PARTITION", "ERROR"}};
  for (const auto& [id, error] : errors) rows.push_back({partition_label(id), error.message()});
  return short_table(std::move(rows));
}

JsonObject outcomes_json(std::string_view succeeded, const PartitionList& partitions,
                         const client::PartitionErrors& errors) {
  std::vector<std::string> done, failed;
  for (const PartitionState* partition : partitions) {
    JsonObject object = partition_object(partition->id);
    auto error = errors.find(partition->id);
    if (error != errors.end()) object.bytes("error", error->second.message());
    (error == errors.end() ? done : failed).push_back(object.text());
  }
  return JsonObject().raw(succeeded, json_array(done)).raw("failed", json_array(failed));
}

std::string down_brokers_text(const ClusterState& cluster) {
  std::string text;
  for (const auto& [id, broker] : cluster.brokers) {
    if (!broker.up()) text += fmt::format("Broker {} is down: {}.\n", id, printable(broker.down_reason));
  }
  return text;
}

std::string health_table(const ClusterState& cluster, const PartitionList& partitions) {
  TableRows rows = {{"PARTITION", "STATE", "LEADER", "REPLICAS", "ISR", "MIN-ISR"}};
  for (const PartitionState* partition : partitions) {
    rows.push_back({partition_label(partition->id), health_name(cluster.health(*partition)),
                    partition->leader < 0 ? "" : std::to_string(partition->leader), ids_text(partition->replicas),
                    ids_text(cluster.live_isr(*partition)), std::to_string(partition->min_isr)});
  }
  return short_table(std::move(rows));
}

std::string health_json(const ClusterState& cluster, const PartitionList& partitions) {
  std::vector<std::string> objects;
  for (const PartitionState* partition : partitions) {
    objects.push_back(partition_object(partition->id)
                          .bytes("state", health_name(cluster.health(*partition)))
                          .integer("leader", partition->leader)
                          .raw("replicas", ids_json(partition->replicas))
                          .raw("isr", ids_json(cluster.live_isr(*partition)))
                          .raw("incomplete_replicas", ids_json(cluster.lacking(*partition)))
                          .integer("min_isr", static_cast<int64_t>(partition->min_isr))
                          .text());
  }
  return json_array(objects);
}

}  // namespace pelton::cli
