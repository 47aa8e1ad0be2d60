// Runtime: the event loop of one client, and the ways for other threads to reach it.
//
// The loop runs on the runtime's own thread, or inside poll() on a thread of the application. "The loop thread" below
// means either. The runtime's thread blocks all signals.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "client/config/client_config.h"
#include "pelton/error.h"
#include "reactor/core/loop.h"

namespace pelton::client::detail {

using Task = std::move_only_function<void()>;

class Runtime {
 public:
  static Expected<std::unique_ptr<Runtime>> create(const ClientConfig& config, bool has_thread);
  // Makes a runtime without a thread on an Io that outlives it. The simulation uses this.
  explicit Runtime(Io& io);
  // Calls stop().
  ~Runtime();

  // Before start() and after stop(), any one thread may use the loop. In between only the loop thread may, except that
  // Io::now_ns() and Io::wall_ms() are safe on every thread.
  Loop& loop();

  // Starts the thread, if there is one. `on_exit` is the last thing that the thread runs, and it may destroy the
  // runtime.
  void start(const std::string& thread_name, Task on_exit = {});
  // Ends the thread. It waits for that, unless it is called on the loop thread.
  void stop();

  [[nodiscard]] bool has_thread() const;
  [[nodiscard]] bool on_loop_thread() const;
  // A caller may block only if another thread runs the loop.
  [[nodiscard]] bool may_wait() const { return has_thread() && !on_loop_thread(); }

  // Runs `task` on the loop thread, never inside this call. Any thread may call it. Tasks that have not run when the
  // runtime stops are destroyed.
  void post(Task task);

  // Without a thread, these serve the application's event loop. The descriptor is readable whenever poll() has work.
  // Calls of poll() from several threads take turns, and a call from inside the loop does nothing. It returns whether
  // anything ran.
  [[nodiscard]] int descriptor() const;
  bool poll(std::chrono::milliseconds timeout);

 private:
  friend class Signal;
  struct State;
  std::unique_ptr<State> state_;
};

// Lets any thread ask the loop to run one fixed handler. Requests coalesce and allocate nothing, and a system call is
// made only if the loop sleeps. A signal is created before Runtime::start() and destroyed after Runtime::stop().
class Signal {
 public:
  Signal(Runtime& runtime, Task handler);
  Signal(const Signal&) = delete;
  Signal& operator=(const Signal&) = delete;
  ~Signal();

  void raise();

 private:
  friend class Runtime;
  Runtime& runtime_;
  Task handler_;
  std::atomic<bool> raised_{false};
};

}  // namespace pelton::client::detail
