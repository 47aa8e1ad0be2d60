#include "reactor/net/send_turns.h"

#include <algorithm>
#include <utility>

namespace pelton {

void SendTurns::set_budget() {
  const LoopCounters& counters = loop_.counters();
  if (std::exchange(budget_turn_, counters.turns) == counters.turns) return;
  const uint64_t other_ns = counters.last_turn_ns - std::min(counters.last_turn_ns, std::exchange(bulk_ns_, 0));
  const uint64_t lasting_ns = std::min(other_ns, other_ns_);
  other_ns_ = other_ns;
  const uint64_t budget = std::max<uint64_t>(kSharedTurnBytes, lasting_ns * kBytesPerOtherNs);
  if (loop_.now_ns() < shared_until_ns_ && budget < line_.each_turn()) line_.take(line_.each_turn() - budget);
}

size_t SendTurns::share(size_t most, uint64_t queued, SendCost cost) {
  if (queued <= kLittle) return std::min(most, kLittle);
  set_budget();
  size_t plain = std::min({most, line_.left(), std::max(kLeastShare, line_.each_turn() / (line_.waiting() + 1))});
  // Rounded up: while anything is left, who is served gets something.
  auto times = static_cast<size_t>(cost);
  return (plain + times - 1) / times;
}

bool SendTurns::sends_at_once() {
  if (at_once_.left() == 0) return false;
  at_once_.take(1);
  return true;
}

}  // namespace pelton
