// LogOutline is a copy of what decides when retention deletes the records of one partition.
//
// It covers the segments in the object store too, so the limits are those of the total retention.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace pelton::broker {

struct BrokerShard;
class Partition;

struct LogOutline {
  static constexpr size_t kMaxSegments = 256;

  // In a longer log, this represents several neighbours, which are taken to expire with the first of them.
  struct Segment {
    int64_t end_offset = 0;
    int64_t newest_ms = -1;  // This is the largest timestamp. It is negative if there is none, or it is not loaded yet.
    int64_t bytes = 0;
    int64_t first_newest_ms = newest_ms;
    int64_t first_bytes = bytes;
  };
  struct Forecast {
    std::vector<double> seconds_left;  // It has an element for each segment, which is infinite if no limit applies.
    // The segments below this offset are in the last quarter of a limit, and will be deleted within a day.
    std::optional<int64_t> expiring_end;
  };

  // It does no I/O, and has no segments while those in the object store are unknown.
  static LogOutline of(const BrokerShard& here, Partition& partition);

  // Adds the next of at most `total` segments. The segment that ends the log is never merged.
  void append(const Segment& segment, size_t total, bool ends_log);

  // Assumes that the log keeps growing at the given rate, with records of its average size.
  [[nodiscard]] Forecast forecast(int64_t wall_ms, double offsets_per_ms) const;

  std::vector<Segment> segments;  // They ascend, are not empty, and end after the log start.
  int64_t base_offset = 0;        // The first segment begins here.
  int64_t bytes_until_roll = 0;   // The last segment can still grow by this much.
  int64_t retention_ms = -1;
  int64_t retention_bytes = -1;
  size_t appended = 0;
};

}  // namespace pelton::broker
