#include "storage/file/limit_pace.h"

#include <algorithm>

namespace pelton::storage {
namespace {

// Steps leave this part of a limit unused. They may always use as much, so that clients cannot starve the work.
constexpr double kLimitReserve = 1.0 / 8;
// The kernel grants a limit for this time at once (DFL_THROTL_SLICE), and holds all I/O beyond that itself.
constexpr double kThrottleSliceNs = 100'000'000;
// Steps make up for a pause of this length, as when a copy alternates between reads and writes. The reserve covers it.
constexpr auto kLimitCreditNs = static_cast<uint64_t>(kLimitReserve * kThrottleSliceNs);

}  // namespace

double LimitPace::Meter::ns_for(uint64_t amount) const {
  return limit.per_second == 0 ? 0 : 1e9 * static_cast<double>(amount) / static_cast<double>(limit.per_second);
}

// The counter of a new limit may belong to another cgroup, so it is only a starting point.
void LimitPace::Meter::observe(const IoLimit& current, uint64_t since_ns, uint64_t now_ns) {
  const bool continues = current.per_second == limit.per_second && current.used >= limit.used;
  const double cost_ns = continues ? ns_for(current.used - limit.used) / (1 - kLimitReserve) : 0;
  const uint64_t from_ns = std::max(continues ? repaid_ns : 0, since_ns - std::min(since_ns, kLimitCreditNs));
  repaid_ns = static_cast<uint64_t>(
      std::min(static_cast<double>(from_ns) + cost_ns, static_cast<double>(now_ns) + kThrottleSliceNs));
  limit = current;
}

void LimitPace::observe(const IoDirectionLimits& limits, uint64_t now_ns) {
  bytes_.observe(limits.bytes, observed_ns_, now_ns);
  operations_.observe(limits.operations, observed_ns_, now_ns);
  observed_ns_ = now_ns;
}

void LimitPace::note_step(uint64_t bytes, uint64_t began_ns) {
  const double period_ns = std::max(bytes_.ns_for(bytes), operations_.ns_for(1)) / kLimitReserve;
  assured_ns_ = std::max(assured_ns_, began_ns + static_cast<uint64_t>(std::min(period_ns, kThrottleSliceNs)));
}

}  // namespace pelton::storage
