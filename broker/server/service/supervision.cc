#include "broker/server/service/supervision.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <ctime>

#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

timespec of(std::chrono::microseconds interval) {
  auto seconds = std::chrono::duration_cast<std::chrono::seconds>(interval);
  return {seconds.count(), std::chrono::nanoseconds(interval - seconds).count()};
}

}  // namespace

void supervise(const sigset_t& signals, const SystemdNotify& manager, Liveness& liveness, HangGuard* guard) {
  int signal = 0;
  if (!manager.watchdog() && guard == nullptr) {
    sigwait(&signals, &signal);
    return;
  }
  // Several signs fit into one watchdog interval, so a late one alone kills nobody.
  const std::chrono::microseconds sign = manager.watchdog().value_or(std::chrono::microseconds::max()) / 4;
  while (true) {
    const std::chrono::microseconds round = guard != nullptr ? std::min(sign, guard->interval()) : sign;
    const timespec pause = of(round);
    liveness.begin_round();
    if (sigtimedwait(&signals, nullptr, &pause) >= 0) return;
    if (errno != EAGAIN) continue;
    // A pause of the whole process counts as one round at most, however long it was.
    const auto [shard, rounds] = liveness.end_round();
    if (guard != nullptr) guard->update(shard, rounds * round);
    if (!manager.watchdog()) continue;
    if (rounds < sign / round) {
      manager.alive();
    } else if (rounds % (sign / round) == 0) {
      log_error("Event loop of shard {} has been stalled for {} ms", shard,
                std::chrono::duration_cast<std::chrono::milliseconds>(rounds * round).count());
    }
  }
}

}  // namespace pelton::broker
