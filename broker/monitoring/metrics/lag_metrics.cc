#include "broker/monitoring/metrics/lag_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

namespace pelton::broker {
namespace {

struct PartitionTimes {
  const PartitionSample* sample = nullptr;
  const EndHistory* history = nullptr;
  LogOutline::Forecast forecast;
};
using TimesByPartition = std::map<std::pair<std::string_view, int32_t>, PartitionTimes>;

struct GroupLag {
  std::string_view group;
  const OffsetSample* commit = nullptr;
  std::optional<int64_t> lag;  // It is empty if this broker has no current replica, or nothing is committed.
};

// The losses and times of a group in one partition, or in a whole topic. Each is empty if unknown or not applicable.
struct Backlog {
  std::optional<int64_t> lost;
  std::optional<double> min_age;
  std::optional<double> max_age;
  std::string_view clock;
  std::optional<double> seconds_left;
};
using Backlogs = std::map<std::pair<std::string_view, std::string_view>, Backlog>;  // The key is a group and a topic.

TimesByPartition observe_partitions(std::span<const ShardSample* const> shards, EndHistories& histories) {
  EndHistories previous = std::exchange(histories, {});
  TimesByPartition all;
  for (const ShardSample* shard : shards) {
    for (const PartitionSample& each : shard->partitions) {
      if (!each.current) continue;
      histories.insert(previous.extract({each.topic_id, each.index}));
      EndHistory& history = histories[{each.topic_id, each.index}];
      history.observe(each.monotonic_ms, each.records_end, each.high_watermark);
      all[{each.topic, each.index}] = {&each, &history, each.outline.forecast(each.wall_ms, history.offsets_per_ms())};
    }
  }
  return all;
}

void estimate_times(const PartitionTimes& times, int64_t unread, Backlog& result) {
  const PartitionSample& sample = *times.sample;
  const auto since = [](int64_t then_ms, int64_t now_ms) {
    return static_cast<double>(std::max<int64_t>(now_ms - then_ms, 0)) / 1e3;
  };
  const EndHistory::Arrival arrival = times.history->arrival_of(unread);
  result.clock = "broker";
  result.min_age = since(arrival.by_ms, sample.monotonic_ms);
  if (arrival.after_ms) result.max_age = since(*arrival.after_ms, sample.monotonic_ms);

  const auto& segments = sample.outline.segments;
  const auto index = static_cast<size_t>(
      std::ranges::upper_bound(segments, unread, {}, &LogOutline::Segment::end_offset) - segments.begin());
  if (index == segments.size()) return;
  if (const double left = times.forecast.seconds_left[index]; std::isfinite(left)) result.seconds_left = left;
  if (arrival.after_ms || segments[index].newest_ms < 0) return;
  // The record is older than the history, so only the timestamps of its segment and of the previous one are left.
  result.clock = "records";
  result.min_age = std::max(*result.min_age, since(segments[index].newest_ms, sample.wall_ms));
  if (index == 0 || segments[index - 1].newest_ms < 0) return;
  if (const double age = since(segments[index - 1].newest_ms, sample.wall_ms); age >= *result.min_age)
    result.max_age = age;
}

Backlog backlog_of(const PartitionTimes& times, const OffsetSample& commit) {
  Backlog result;
  const int64_t next = times.history->skip_markers(*commit.offset);
  // A restarted broker cannot tell whether a single deleted offset was a transaction marker. A client may delete
  // records as soon as EndTxn has returned, which is before the offsets of its transaction take effect.
  if (const int64_t lost = times.sample->log_start - next; lost > 1 && !commit.pending) result.lost = lost;
  const int64_t unread = times.history->skip_markers(std::max(next, times.sample->log_start));
  if (unread < times.sample->high_watermark) estimate_times(times, unread, result);
  return result;
}

// Sums the losses and keeps the worst times. The age has an upper bound only if it has one in every partition.
void add_partition(Backlog& topic, const Backlog& partition) {
  if (partition.lost) topic.lost = topic.lost.value_or(0) + *partition.lost;
  if (!partition.min_age) return;
  const bool bounded = partition.max_age && (topic.max_age || !topic.min_age);
  topic.max_age = bounded ? std::max(topic.max_age, partition.max_age) : std::nullopt;
  topic.min_age = std::max(topic.min_age, partition.min_age);
  if (topic.clock != "records") topic.clock = partition.clock;
  if (partition.seconds_left && (!topic.seconds_left || *partition.seconds_left < *topic.seconds_left))
    topic.seconds_left = partition.seconds_left;
}

void write_partition_ends(MetricText& out, const TimesByPartition& partitions) {
  const auto write = [&](const PartitionSample& each, int64_t offset) {
    out.sample({{"topic", each.topic}, {"partition", fmt::format_int(each.index).c_str()}}, offset);
  };
  out.gauge("pelton_records_end_offset", "The offset after the last record, if only transaction markers follow it.");
  for (const auto& [key, each] : partitions) {
    if (each.history->records_end() < each.sample->high_watermark) write(*each.sample, each.history->records_end());
  }
  out.gauge("pelton_expiring_end_offset",
            "Records below this offset are in the last quarter of their retention, and have less than a day left.");
  for (const auto& [key, each] : partitions) {
    if (each.sample->leads && each.forecast.expiring_end)
      write(*each.sample, std::min(*each.forecast.expiring_end, each.sample->high_watermark));
  }
}

void write_group_lags(MetricText& out, std::span<const GroupLag> lags) {
  const auto write = [&](std::string_view family, std::string_view help, auto value_of) {
    out.gauge(family, help);
    for (const GroupLag& each : lags) {
      const auto value = std::invoke(value_of, each);
      if (!value) continue;
      const fmt::format_int index(each.commit->partition);
      out.sample({{"group", each.group},
                  {"consumergroup", each.group},
                  {"topic", each.commit->topic},
                  {"partition", index.c_str()}},
                 *value);
    }
  };
  write("kafka_consumergroup_current_offset", "The committed offset of a group in a partition.",
        [](const GroupLag& each) { return each.commit->offset; });
  write("kafka_consumergroup_lag", "Records between the group's committed offset and the partition's high watermark.",
        &GroupLag::lag);
  write("pelton_consumergroup_uncommitted",
        "1 for a partition that a member of the group has, and for which the group has no committed offset.",
        [](const GroupLag& each) { return each.commit->offset ? std::nullopt : std::optional<int64_t>(1); });
}

void write_backlogs(MetricText& out, const Backlogs& backlogs) {
  const auto write = [&](std::string_view family, std::string_view help, auto member, bool with_clock = false) {
    out.gauge(family, help);
    for (const auto& [key, each] : backlogs) {
      const auto value = each.*member;
      if (!value) continue;
      const Label group{"group", key.first}, alias{"consumergroup", key.first}, topic{"topic", key.second};
      with_clock ? out.sample({group, alias, topic, {"clock", each.clock}}, *value)
                 : out.sample({group, alias, topic}, *value);
    }
  };
  write("pelton_consumergroup_lost_offsets",
        "Offsets after the group's committed offsets that retention or DeleteRecords has removed.", &Backlog::lost);
  write("pelton_consumergroup_lag_min_seconds", "Lower bound of the age of the group's oldest unread record.",
        &Backlog::min_age, /*with_clock=*/true);
  write("pelton_consumergroup_lag_max_seconds", "Upper bound of the age of the group's oldest unread record.",
        &Backlog::max_age, /*with_clock=*/true);
  write("pelton_consumergroup_retention_left_seconds",
        "Estimated time until retention may delete the group's oldest unread record.", &Backlog::seconds_left);
}

}  // namespace

void write_lag_metrics(MetricText& out, std::span<const ShardSample* const> shards, EndHistories& histories) {
  const TimesByPartition partitions = observe_partitions(shards, histories);
  write_partition_ends(out, partitions);
  std::vector<GroupLag> lags;
  Backlogs backlogs;
  out.gauge("pelton_consumergroup_idle_seconds", "Time since the group last had a member or committed an offset.");
  for (const ShardSample* shard : shards) {
    for (const auto& [group, offsets] : shard->groups.offsets) {
      out.sample({{"group", group.name}, {"consumergroup", group.name}}, std::max<int64_t>(group.idle_ms, 0) / 1000);
      for (const OffsetSample& each : offsets) {
        lags.push_back({group.name, &each, std::nullopt});
        const auto found = partitions.find({each.topic, each.partition});
        if (found == partitions.end() || !each.offset) continue;
        const PartitionTimes& times = found->second;
        lags.back().lag = ReadableRange{times.sample->log_start, times.sample->high_watermark}.lag_of(*each.offset);
        // A client commits -1 to remove its position.
        if (*each.offset >= 0) add_partition(backlogs[{group.name, each.topic}], backlog_of(times, each));
      }
    }
  }
  write_group_lags(out, lags);
  write_backlogs(out, backlogs);
}

}  // namespace pelton::broker
