#include "storage/log/files/log_events.h"

#include <charconv>
#include <cstdint>
#include <string_view>
#include <vector>

#include "reactor/base/event_log.h"

namespace pelton::storage {
namespace {

constexpr uint64_t kMinLoggedRecoveryBytes = uint64_t{16} << 20;

constinit EventKind segments_deleted_event{"segments_deleted", "Deleted segments"};
constinit EventKind segment_recovery_event{"segment_recovery", "Recovering a segment"};

// A log knows only its directory, whose name is topic-partition.
struct PartitionName {
  explicit PartitionName(std::string_view directory) : topic(directory.substr(directory.rfind('/') + 1)) {
    const size_t dash = topic.rfind('-');
    if (dash == std::string_view::npos) return;
    std::from_chars(topic.data() + dash + 1, topic.data() + topic.size(), index);
    topic = topic.substr(0, dash);
  }

  std::string_view topic;
  int32_t index = -1;
};

std::vector<EventField> fields_of_reason(DeletionReason reason, const Log::Parts& log) {
  switch (reason) {
    case DeletionReason::kTime:
      return {{"reason", "time"}, {"retention_ms", log.config.retention_ms}};
    case DeletionReason::kSize:
      return {{"reason", "size"}, {"retention_bytes", log.config.retention_bytes}};
    case DeletionReason::kLocalTime:
      return {{"reason", "local_time"}, {"retention_ms", log.config.local_retention_ms}};
    case DeletionReason::kLocalSize:
      return {{"reason", "local_size"}, {"retention_bytes", log.config.local_retention_bytes}};
    case DeletionReason::kLogStart:
      return {{"reason", "log_start_offset"}, {"log_start_offset", log.offsets.start()}};
    case DeletionReason::kFileRemoved:
      break;
  }
  return {{"reason", "file_removed"}};
}

}  // namespace

void log_deleted_segments(const Log::Parts& log, std::span<const DeletionReason> reasons) {
  for (size_t first = 0, end = 0; first < reasons.size(); first = end) {
    uint64_t bytes = 0;
    for (; end < reasons.size() && reasons[end] == reasons[first]; ++end) bytes += log.segments[end].size();
    if (!segments_deleted_event.admit()) continue;
    const PartitionName name(*log.directory);
    segments_deleted_event.log({{"topic", name.topic},
                                {"partition", name.index},
                                {"segments", end - first},
                                {"bytes", bytes},
                                {"first_offset", log.segments[first].base_offset()},
                                {"last_offset", log.segments[end].base_offset() - 1}},
                               fields_of_reason(reasons[first], log));
  }
}

void log_segment_recovery(const Log::Parts& log, size_t index, uint64_t position) {
  const Segment& segment = log.segments[index];
  if (segment.size() - position < kMinLoggedRecoveryBytes || !segment_recovery_event.admit()) return;
  const PartitionName name(*log.directory);
  segment_recovery_event.log({{"topic", name.topic},
                              {"partition", name.index},
                              {"first_offset", segment.base_offset()},
                              {"bytes", segment.size() - position},
                              {"segments_left", log.segments.size() - index - 1}});
}

}  // namespace pelton::storage
