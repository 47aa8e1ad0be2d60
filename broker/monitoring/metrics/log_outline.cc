#include "broker/monitoring/metrics/log_outline.h"

#include <algorithm>
#include <cstddef>
#include <limits>

#include "broker/api/services/services.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/remote/remote_metadata.h"
#include "broker/replica/remote/remote_tier.h"
#include "storage/log/core/log_reader.h"
#include "storage/log/core/segment_list.h"
#include "storage/remote/remote_segments.h"

namespace pelton::broker {

LogOutline LogOutline::of(const BrokerShard& here, Partition& partition) {
  LogOutline outline;
  storage::Log& log = partition.log();
  if (log.offline() || log.truncating()) return outline;
  int64_t covered = log.log_start_offset();
  const storage::SegmentList& local = log.reader().segments();
  size_t total = local.size();
  const auto add = [&](int64_t base, const Segment& segment) {
    if (segment.end_offset <= covered || segment.bytes == 0) return;
    if (outline.segments.empty()) outline.base_offset = base;
    outline.append(segment, total, segment.end_offset == log.next_offset());
    covered = segment.end_offset;
  };
  if (const int64_t local_start = log.local_log_start_offset(); covered < local_start) {
    const RemoteTier* tier = here.services->remote;
    const storage::RemoteSegments* remote =
        tier != nullptr ? tier->metadata.segments({partition.topic_id(), partition.id().partition}) : nullptr;
    if (remote == nullptr) return outline;
    total += remote->finished().size();
    for (const storage::RemoteSegment* each : remote->finished()) {
      if (each->start_offset >= local_start) break;
      add(each->start_offset, {std::min(each->end_offset + 1, local_start), each->max_timestamp_ms, each->size_bytes});
    }
  }
  for (size_t i = 0; i < local.size(); ++i) {
    add(local[i].base_offset(), {local.end_of(i, log.next_offset()), local[i].standing().largest.timestamp,
                                 static_cast<int64_t>(local[i].size())});
  }
  const storage::LogConfig& config = partition.config();
  if (!config.delete_policy) return outline;
  outline.retention_ms = config.retention_ms;
  outline.retention_bytes = config.retention_bytes;
  if (const auto active = static_cast<int64_t>(local.active().size()); active > 0 && config.retention_bytes > 0)
    outline.bytes_until_roll = std::max<int64_t>(config.segment_bytes - active, 0);
  return outline;
}

void LogOutline::append(const Segment& segment, size_t total, bool ends_log) {
  const size_t stride = total <= kMaxSegments ? 1 : total / (kMaxSegments - 1) + 1;
  if (appended++ % stride == 0 || ends_log) {
    segments.push_back(segment);
    return;
  }
  Segment& merged = segments.back();
  merged.end_offset = segment.end_offset;
  merged.bytes += segment.bytes;
  const bool known = merged.newest_ms >= 0 && segment.newest_ms >= 0;
  merged.newest_ms = known ? std::max(merged.newest_ms, segment.newest_ms) : -1;
}

// Retention deletes whole segments from the front: one whose newest record has expired, or one that is followed by
// retention.bytes. The arithmetic uses doubles, because limits and timestamps can be as large as their type allows.
LogOutline::Forecast LogOutline::forecast(int64_t wall_ms, double offsets_per_ms) const {
  constexpr double kNever = std::numeric_limits<double>::infinity();
  constexpr double kDayMs = 86'400'000;
  const auto real = [](int64_t value) { return static_cast<double>(value); };
  Forecast result;
  if (segments.empty()) return result;
  double later_bytes = 0;
  for (const Segment& segment : segments) later_bytes += real(segment.bytes);
  const double bytes_per_ms = offsets_per_ms * later_bytes / real(segments.back().end_offset - base_offset);
  double left_ms = 0;
  bool expiring = true;
  for (const Segment& segment : segments) {
    const double after_first = later_bytes - real(segment.first_bytes);
    later_bytes -= real(segment.bytes);
    const bool ages = retention_ms >= 0 && segment.first_newest_ms >= 0;
    const double by_time = ages ? real(segment.first_newest_ms) + real(retention_ms) - real(wall_ms) : kNever;
    const double room = real(retention_bytes) - after_first + (after_first == 0 ? real(bytes_until_roll) : 0);
    double by_size = kNever;
    if (retention_bytes >= 0 && (room <= 0 || bytes_per_ms > 0)) by_size = room <= 0 ? 0 : room / bytes_per_ms;
    left_ms = std::max(left_ms, std::min(by_time, by_size));
    result.seconds_left.push_back(left_ms / 1e3);
    expiring = expiring && (by_time <= std::min(real(retention_ms) / 4, kDayMs) ||
                            (room <= real(retention_bytes) / 4 && by_size <= kDayMs));
    if (expiring) result.expiring_end = segment.end_offset;
  }
  return result;
}

}  // namespace pelton::broker
