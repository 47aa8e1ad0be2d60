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

// Each value is empty if it is unknown or does not apply.
struct GroupLag {
  std::string_view group;
  const OffsetSample* commit = nullptr;
  std::optional<int64_t> lag;
  std::optional<int64_t> lost;
  std::optional<double> min_age;
  std::optional<double> max_age;
  std::string_view clock;
  std::optional<double> seconds_left;
};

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

void estimate_times(const PartitionTimes& times, int64_t unread, GroupLag& result) {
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

GroupLag lag_of(std::string_view group, const OffsetSample& commit, const TimesByPartition& partitions) {
  GroupLag result{.group = group, .commit = &commit};
  const auto found = partitions.find({commit.topic, commit.partition});
  if (found == partitions.end() || !commit.offset) return result;
  const PartitionTimes& times = found->second;
  const ReadableRange range{times.sample->log_start, times.sample->high_watermark};
  result.lag = range.lag_of(*commit.offset);
  if (*commit.offset < 0) return result;  // A client commits -1 to remove its position.
  const int64_t next = times.history->skip_markers(*commit.offset);
  if (next < range.start) result.lost = range.start - next;
  const int64_t unread = times.history->skip_markers(std::max(next, range.start));
  if (unread < range.end) estimate_times(times, unread, result);
  return result;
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
  const auto write = [&](std::string_view family, std::string_view help, auto value_of, bool with_clock = false) {
    out.gauge(family, help);
    for (const GroupLag& each : lags) {
      const auto value = std::invoke(value_of, each);
      if (!value) continue;
      const fmt::format_int index(each.commit->partition);
      const Label group{"group", each.group}, alias{"consumergroup", each.group};
      const Label topic{"topic", each.commit->topic}, partition{"partition", index.c_str()};
      with_clock ? out.sample({group, alias, topic, partition, {"clock", each.clock}}, *value)
                 : out.sample({group, alias, topic, partition}, *value);
    }
  };
  write("kafka_consumergroup_current_offset", "The committed offset of a group in a partition.",
        [](const GroupLag& each) { return each.commit->offset; });
  write("kafka_consumergroup_lag", "Records between the group's committed offset and the partition's high watermark.",
        &GroupLag::lag);
  write("pelton_consumergroup_uncommitted",
        "1 for a partition that a member of the group has, and for which the group has no committed offset.",
        [](const GroupLag& each) { return each.commit->offset ? std::nullopt : std::optional<int64_t>(1); });
  write("pelton_consumergroup_lost_offsets",
        "Offsets after the group's committed offset that retention or DeleteRecords has removed.", &GroupLag::lost);
  write("pelton_consumergroup_lag_min_seconds", "Lower bound of the age of the group's oldest unread record.",
        &GroupLag::min_age, /*with_clock=*/true);
  write("pelton_consumergroup_lag_max_seconds", "Upper bound of the age of the group's oldest unread record.",
        &GroupLag::max_age, /*with_clock=*/true);
  write("pelton_consumergroup_retention_left_seconds",
        "Estimated time until retention may delete the group's oldest unread record.", &GroupLag::seconds_left);
}

}  // namespace

void write_lag_metrics(MetricText& out, std::span<const ShardSample* const> shards, EndHistories& histories) {
  const TimesByPartition partitions = observe_partitions(shards, histories);
  write_partition_ends(out, partitions);
  std::vector<GroupLag> lags;
  out.gauge("pelton_consumergroup_idle_seconds", "Time since the group last had a member or committed an offset.");
  for (const ShardSample* shard : shards) {
    for (const auto& [group, offsets] : shard->groups.offsets) {
      out.sample({{"group", group.name}, {"consumergroup", group.name}}, std::max<int64_t>(group.idle_ms, 0) / 1000);
      for (const OffsetSample& each : offsets) lags.push_back(lag_of(group.name, each, partitions));
    }
  }
  write_group_lags(out, lags);
}

}  // namespace pelton::broker
