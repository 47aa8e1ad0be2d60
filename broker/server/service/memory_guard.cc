#include "broker/server/service/memory_guard.h"

#include "broker/coordinator/runtime/memory_report.h"
#include "broker/core/common/resident_memory.h"
#include "broker/core/config/shared_budgets.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

// Below half of the limit, the polls are rare, so that an idle shard sleeps.
constexpr int64_t kSlowPollMs = 500;
constexpr int64_t kFastPollMs = 20;
// The usage falls whenever a large request ends, although the load continues.
constexpr int64_t kHoldMs = 2'000;

}  // namespace

MemoryGuard::MemoryGuard(BrokerShard& here, uint64_t limit_bytes) : here_(here), limit_bytes_(limit_bytes) {
  here_.start_timer(timer_, 0);
}

// The last 1/3 of the limit is for requests that were already admitted, and for the kernel's own memory. Large frames
// are restricted earlier, because together they can take 1/4 of the limit at once. Refusals come last, because a broker
// can run steadily above 2/3.
void MemoryGuard::poll() {
  if (here_.stopping) return;
  const uint64_t used = read_resident_memory().anonymous_bytes;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const auto is_above = [&](uint64_t level, uint64_t& until_ns) {
    if (used > level) until_ns = now_ns + ns_of_ms(kHoldMs);
    return now_ns < until_ns;
  };
  const bool watchful = is_above(limit_bytes_ / 2, watchful_until_ns_);
  const bool slows = is_above(limit_bytes_ / 3 * 2, slows_until_ns_);
  const bool refuses = is_above(limit_bytes_ / 8 * 7, refuses_until_ns_);
  here_.start_timer(timer_, ns_of_ms(watchful ? kFastPollMs : kSlowPollMs));
  SharedBudgets& all = *here_.budgets;
  uint64_t suppressed = 0;
  if (slows && !all.request_memory.is_restricted() && log_.allow(now_ns, suppressed))
    log_warn("{} ({} similar messages suppressed)", kProcessMemoryText, suppressed);
  all.frame_permits.set_restricted(watchful);
  for (SharedBudget* budget : {&all.receive_buffers, &all.request_memory, &all.large_responses})
    budget->set_restricted(slows);
  for (SharedBudget* budget : {&all.groups, &all.share_state, &all.transactions}) budget->set_restricted(refuses);
}

}  // namespace pelton::broker
