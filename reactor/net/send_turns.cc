#include "reactor/net/send_turns.h"

#include <algorithm>

namespace pelton {

size_t SendTurns::share(size_t most, uint64_t queued, SendCost cost) {
  if (queued <= kLittle) return std::min(most, kLittle);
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
