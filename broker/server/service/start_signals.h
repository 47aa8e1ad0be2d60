// StartSignals: a signal while the broker starts ends the process at once. A recovery may take long, and nobody has
// been told anything yet that a stop would have to bring to its end: the next start recovers again.
//
// Owner: main's thread, which destroys it before it waits for signals itself. No signal is lost in between.
#pragma once

#include <atomic>
#include <csignal>
#include <thread>

namespace pelton::broker {

class StartSignals {
 public:
  // signals: blocked in every thread; SIGTERM is one of them.
  explicit StartSignals(const sigset_t& signals) : thread_([this, signals] { wait(signals); }) {}
  ~StartSignals();
  StartSignals(const StartSignals&) = delete;
  StartSignals& operator=(const StartSignals&) = delete;

 private:
  void wait(const sigset_t& signals);

  std::atomic<bool> over_ = false;
  std::thread thread_;
};

}  // namespace pelton::broker
