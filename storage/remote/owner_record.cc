#include "storage/remote/owner_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "storage/format/checkpoint.h"

namespace pelton::storage {

bool OwnerRecord::supersedes(const OwnerRecord& other) const {
  return std::tie(generation, term) > std::tie(other.generation, other.term);
}

int64_t OwnerRecord::watch_ms(int64_t own_interval_ms) const {
  constexpr int64_t kMaxIntervalMs = 120'000;
  constexpr int64_t kMinMarginMs = 1'500;
  constexpr int64_t kMaxMarginMs = 10'000;
  if (interval_ms == 0) return 0;
  const int64_t expected_ms = std::min(std::max(interval_ms, own_interval_ms), kMaxIntervalMs);
  return expected_ms + std::clamp(expected_ms / 2, kMinMarginMs, kMaxMarginMs);
}

std::string OwnerRecord::text() const { return fmt::format("1 {} {} {} {}\n", generation, term, time_ms, interval_ms); }

std::optional<OwnerRecord> OwnerRecord::parse(std::string_view text) {
  OwnerRecord record;
  int64_t version = 0;
  for (int64_t* field : {&version, &record.generation, &record.term, &record.time_ms, &record.interval_ms}) {
    const size_t end = text.find_first_of(" \n");
    *field = parse_number<int64_t>(text.substr(0, end)).value_or(-1);
    if (end == std::string_view::npos || *field < 0 || *field > kMaxOwnerNumber) return std::nullopt;
    text.remove_prefix(end + 1);
  }
  return version == 1 ? std::optional(record) : std::nullopt;
}

int64_t owner_interval_ms(int64_t task_interval_ms) { return std::clamp<int64_t>(task_interval_ms, 250, 20'000); }

}  // namespace pelton::storage
