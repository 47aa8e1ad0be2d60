#include "tools/cli/rules/write_rate.h"

#include <algorithm>
#include <cmath>

namespace pelton::cli {
namespace {

// Sizes and offsets are read at slightly different times, so a very small share of the records misstates their size.
constexpr double kMinMeasuredShare = 1.0 / 32;
// The limit keeps sums from overflowing, whatever a broker reports.
constexpr double kMaxRate = 1e12;

}  // namespace

void WriteRate::add(const LogReading& reading) {
  if (reading.start_offset >= 0 && reading.end_offset > reading.start_offset && reading.bytes > 0) {
    // The first segment may hold records below the start offset, so the smallest average is the best one.
    const double size =
        static_cast<double>(reading.bytes) / static_cast<double>(reading.end_offset - reading.start_offset);
    stored_size_ = std::min(size, stored_size_.value_or(size));
  }
  if (last_) add_interval(*last_, reading);
  last_ = reading;
}

void WriteRate::add_interval(const LogReading& from, const LogReading& to) {
  const bool has_offsets = from.end_offset >= 0 && to.end_offset >= 0;
  if (has_offsets && to.end_offset < from.end_offset) return;  // The log was truncated or replaced.
  const bool has_grown = from.leader == to.leader && to.bytes >= from.bytes;
  if (!has_offsets && !has_grown) return;
  const int64_t records = has_offsets ? to.end_offset - from.end_offset : 0;
  Growth& growth = has_grown && (!has_offsets || from.start_offset == to.start_offset) ? exact_ : disturbed_;
  growth.bytes += has_grown ? static_cast<double>(to.bytes - from.bytes) : 0;
  growth.records += static_cast<double>(records);
  seconds_ += to.seconds - from.seconds;
  if (records > 0 || !has_offsets || to.under_replicated) may_have_been_written_ = true;
}

uint64_t WriteRate::bytes_per_second() const {
  if (!may_have_been_written_ || seconds_ <= 0) return 0;
  const double records = exact_.records + disturbed_.records;
  const bool is_measured = exact_.bytes > 0 && exact_.records > kMinMeasuredShare * records;
  const double record_size = is_measured ? exact_.bytes / exact_.records : stored_size_.value_or(0);
  const double bytes = std::max(records * record_size, exact_.bytes + disturbed_.bytes);
  return static_cast<uint64_t>(std::round(std::min(bytes / seconds_, kMaxRate)));
}

}  // namespace pelton::cli
