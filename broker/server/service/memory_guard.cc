#include "broker/server/service/memory_guard.h"

#include <utility>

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

// The last 1/4 of the limit is for requests that were already admitted, and for the kernel's own memory.
void MemoryGuard::poll() {
  if (here_.stopping) return;
  const uint64_t used = read_resident_memory().anonymous_bytes;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  here_.start_timer(timer_, ns_of_ms(used > limit_bytes_ / 2 ? kFastPollMs : kSlowPollMs));
  if (used > limit_bytes_ / 4 * 3) restricted_until_ns_ = now_ns + ns_of_ms(kHoldMs);
  const bool restricted = now_ns < restricted_until_ns_;
  if (std::exchange(restricted_, restricted) == restricted) return;
  SharedBudgets& all = *here_.budgets;
  for (SharedBudget* budget : {&all.receive_buffers, &all.request_memory, &all.large_responses, &all.groups,
                               &all.share_state, &all.transactions}) {
    budget->set_restricted(restricted);
  }
  uint64_t suppressed = 0;
  if (restricted && log_.allow(now_ns, suppressed))
    log_warn("{} ({} similar messages suppressed)", kProcessMemoryText, suppressed);
}

}  // namespace pelton::broker
