#include "client/runtime/runtime.h"

#include <pthread.h>

#include <condition_variable>
#include <csignal>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "reactor/base/duration.h"
#include "reactor/epoll/epoll_io.h"
#include "reactor/uring/uring_io.h"

namespace pelton::client::detail {

struct Runtime::State {
  explicit State(Io& backend) : io(backend), loop(backend) {
    loop.set_mail(
        this, [](void* self) { return static_cast<State*>(self)->deliver(); },
        [](void* self) { return static_cast<State*>(self)->may_sleep(); });
  }

  // notify() and may_sleep() each set their own flag and then read the other's, so one of them sees both.
  void notify() {
    has_work = true;
    // A borrowed Io may be driven by a scheduler that never asks may_sleep().
    if (!owned_io || (sleeping && sleeping.exchange(false))) io.wake();
  }

  bool may_sleep() {
    sleeping = true;
    if (!has_work) return true;
    sleeping = false;
    return false;
  }

  bool deliver() {
    sleeping.store(false, std::memory_order_relaxed);
    // This timer only limits the sleep. It must not fire, because that would count as work.
    loop.timers().cancel(poll_timer);
    if (!has_work || !has_work.exchange(false) || stopping) return false;
    {
      std::lock_guard lock(mutex);
      running.swap(tasks);
    }
    bool ran = !running.empty();
    for (Task& task : running) {
      if (!stopping) task();
    }
    running.clear();
    for (Signal* signal : signals) {
      if (stopping || !signal->raised_.exchange(false)) continue;
      signal->handler_();
      ran = true;
    }
    return ran;
  }

  void prepare_external_wait() {
    if (epoll != nullptr) epoll->prepare_external_wait(loop.sleep_deadline());
  }

  int create_thread() {
    sigset_t all;
    sigset_t previous;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous);
    int error = pthread_create(&thread, nullptr, &State::run_thread, this);
    pthread_sigmask(SIG_SETMASK, &previous, nullptr);
    has_thread = joinable = error == 0;
    return error;
  }

  static void* run_thread(void* self) {
    Task last = static_cast<State*>(self)->run();
    if (last) last();  // It may destroy the state.
    return nullptr;
  }

  Task run() {
    {
      std::unique_lock lock(mutex);
      changed.wait(lock, [&] { return started || stopping; });
      if (!started) return {};
    }
    loop_thread = std::this_thread::get_id();
    pthread_setname_np(pthread_self(), thread_name.substr(0, 15).c_str());
    while (!stopping) loop.run_turn(true);
    return std::move(on_exit);
  }

  void on_poll_timer() {}

  std::unique_ptr<Io> owned_io;
  EpollIo* epoll = nullptr;  // It is set if the application drives the loop.
  Io& io;
  Loop loop;
  Timer poll_timer = Timer::bind<&State::on_poll_timer>(this);
  std::vector<Signal*> signals;
  std::vector<Task> running;

  std::atomic<bool> has_work{false};
  std::atomic<bool> sleeping{true};
  std::atomic<bool> stopping{false};
  std::atomic<std::thread::id> loop_thread;

  std::mutex mutex;  // It guards the members of this block.
  std::condition_variable changed;
  std::vector<Task> tasks;
  bool started = false;
  bool polling = false;
  std::string thread_name;
  Task on_exit;

  bool has_thread = false;
  pthread_t thread{};
  std::mutex join_mutex;
  bool joinable = false;
};

Expected<std::unique_ptr<Runtime>> Runtime::create(const ClientConfig& config, bool has_thread) {
  std::unique_ptr<Io> io;
  EpollIo* epoll = nullptr;
  if (config.io_backend == "io_uring" && has_thread) {
    UringOptions options;
    options.embedded = true;
    options.receive_buffers = 16;  // Only TLS borrows them.
    auto uring = UringIo::create(options);
    if (!uring) return Error(ErrorCode::kSystem, "Cannot use pelton.io.backend=io_uring: " + uring.error());
    io = std::move(*uring);
  } else {
    auto created = EpollIo::create();
    if (!created) return Error(ErrorCode::kSystem, "Cannot create the event loop: " + created.error());
    epoll = created->get();
    io = std::move(*created);
  }
  auto runtime = std::make_unique<Runtime>(*io);
  State& state = *runtime->state_;
  state.owned_io = std::move(io);
  if (!has_thread) {
    state.epoll = epoll;
  } else if (int error = state.create_thread(); error != 0) {
    // The thread is created here because start() cannot report a failure.
    return Error(ErrorCode::kSystem, "Cannot create the client's thread: " + pelton::to_string(SysError{error}));
  }
  return runtime;
}

Runtime::Runtime(Io& io) : state_(std::make_unique<State>(io)) {}

Runtime::~Runtime() {
  stop();
  if (state_->joinable) pthread_detach(state_->thread);
}

Loop& Runtime::loop() { return state_->loop; }

void Runtime::start(const std::string& thread_name, Task on_exit) {
  State& state = *state_;
  state.prepare_external_wait();
  std::lock_guard lock(state.mutex);
  state.thread_name = thread_name;
  state.on_exit = std::move(on_exit);
  state.started = true;
  state.changed.notify_all();
}

void Runtime::stop() {
  State& state = *state_;
  std::vector<Task> dropped;  // Their destructors run without the lock, because they may call post().
  {
    std::unique_lock lock(state.mutex);
    if (!state.stopping.exchange(true)) state.notify();
    dropped.swap(state.tasks);
    state.changed.notify_all();
    if (on_loop_thread()) return;
    state.changed.wait(lock, [&] { return !state.polling; });
  }
  std::lock_guard lock(state.join_mutex);
  if (!std::exchange(state.joinable, false)) return;
  pthread_join(state.thread, nullptr);
  state.loop_thread = std::thread::id();  // A new thread may get the same id.
}

bool Runtime::has_thread() const { return state_->has_thread; }

bool Runtime::on_loop_thread() const {
  return state_->loop_thread.load(std::memory_order_relaxed) == std::this_thread::get_id();
}

void Runtime::post(Task task) {
  // The lock also covers notify(), because the task may cause the runtime's destruction.
  std::lock_guard lock(state_->mutex);
  if (state_->stopping) return;
  state_->tasks.push_back(std::move(task));
  state_->notify();
}

int Runtime::descriptor() const { return state_->epoll != nullptr ? state_->epoll->descriptor() : -1; }

bool Runtime::poll(std::chrono::milliseconds timeout) {
  State& state = *state_;
  if (state.has_thread || on_loop_thread()) return false;
  uint64_t wait_ns = ns_of_ms(timeout.count());
  uint64_t deadline_ns = state.io.now_ns() + wait_ns;
  {
    std::unique_lock lock(state.mutex);
    auto is_free = [&] { return !state.polling; };
    if (!is_free() && !state.changed.wait_for(lock, std::chrono::nanoseconds(wait_ns), is_free)) return false;
    if (state.stopping) return false;
    state.polling = true;
  }
  state.loop_thread = std::this_thread::get_id();
  bool ran = false;
  do {
    if (wait_ns > 0) state.loop.timers().start(state.poll_timer, deadline_ns);
    ran = state.loop.run_turn(wait_ns > 0);
  } while (!ran && !state.stopping && wait_ns > 0 && state.owned_io && state.loop.now_ns() < deadline_ns);
  state.prepare_external_wait();
  state.loop_thread = std::thread::id();
  std::lock_guard lock(state.mutex);
  state.polling = false;
  state.changed.notify_all();
  return ran;
}

Signal::Signal(Runtime& runtime, Task handler) : runtime_(runtime), handler_(std::move(handler)) {
  runtime_.state_->signals.push_back(this);
}

Signal::~Signal() { std::erase(runtime_.state_->signals, this); }

void Signal::raise() {
  // The exchange makes the caller's earlier writes visible to the handler, even if the signal is already raised.
  if (!raised_.exchange(true)) runtime_.state_->notify();
}

}  // namespace pelton::client::detail
