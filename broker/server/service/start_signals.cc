#include "broker/server/service/start_signals.h"

#include <unistd.h>

#include "broker/server/service/command_line.h"
#include "reactor/base/log_format.h"

namespace pelton::broker {

StartSignals::~StartSignals() {
  over_ = true;
  pthread_kill(thread_.native_handle(), SIGTERM);
  thread_.join();
}

void StartSignals::wait(const sigset_t& signals) {
  siginfo_t from{};
  while (sigwaitinfo(&signals, &from) < 0) {
  }
  if (!over_) {
    log_fatal("pelton: stopped during startup; the next startup may run recovery");
    _exit(kExitUnclean);
  }
  // Somebody else's came just before the destructor's own: it is for main.
  if (from.si_pid != getpid()) kill(getpid(), from.si_signo);
}

}  // namespace pelton::broker
