// Estimates how many bytes per second a partition receives, from a series of readings of its leader's log.
//
// The growth of the log is exact while nothing is deleted. In an interval with a deletion or a leader change, the new
// offsets count instead, at the size that records had in the other intervals. The average size of all stored records
// is the last resort, because old records may have another size, and compaction and tiering distort the average.
#pragma once

#include <cstdint>
#include <optional>

namespace pelton::cli {

struct LogReading {
  double seconds = 0;  // It is the time of the reading on a monotonic clock.
  int32_t leader = -1;
  int64_t bytes = 0;
  int64_t start_offset = -1;  // Both offsets are -1 if they are unknown.
  int64_t end_offset = -1;
  // The end offset is the high watermark, which may stand still during writes while replicas are out of sync.
  bool under_replicated = false;
};

class WriteRate {
 public:
  void add(const LogReading& reading);
  // Returns 0 until two readings can be compared.
  [[nodiscard]] uint64_t bytes_per_second() const;

 private:
  struct Growth {
    double bytes = 0;
    double records = 0;
  };

  void add_interval(const LogReading& from, const LogReading& to);

  std::optional<LogReading> last_;
  double seconds_ = 0;
  Growth exact_;
  Growth disturbed_;                    // Its bytes are a lower bound.
  std::optional<double> stored_size_;   // It is the average size of a stored record.
  bool may_have_been_written_ = false;  // Otherwise the offsets prove that the partition was idle.
};

}  // namespace pelton::cli
