#include "broker/server/crash/crash_handler.h"

#include <fmt/format.h>
#include <poll.h>
#include <pthread.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <ucontext.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csetjmp>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <string_view>

#include "broker/server/crash/crash_report.h"
#include "broker/server/crash/signal_stacks.h"
#include "broker/server/crash/stack_trace.h"
#include "reactor/base/check_reporter.h"

namespace pelton::broker {
namespace {

// A tick abandons the step in progress, which is the unwinding or the write. The last tick ends the process.
constexpr timeval kTick{.tv_sec = 0, .tv_usec = 30'000};
constexpr int kLastTick = 3;

// The first thread that crashes owns the report.
struct Crash {
  std::atomic<pid_t> thread{0};
  std::atomic<int> signal{0};
  std::atomic<int> ticks{0};
  std::atomic<bool> in_step{false};
  sigjmp_buf after_step{};
  CrashReport report;
};

Crash crash;
std::array<char, 256> build_description{};
thread_local std::string_view abort_reason;

void set_action(int signal, void (*handler)(int, siginfo_t*, void*)) {
  struct sigaction action{};
  action.sa_sigaction = handler;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER;
  sigfillset(&action.sa_mask);
  for (const int fault : kFaultSignals) sigdelset(&action.sa_mask, fault);
  sigaction(signal, &action, nullptr);
}

void unblock(int signal) {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, signal);
  pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
}

[[noreturn]] void end_with(int signal) {
  std::signal(signal, SIG_DFL);
  unblock(signal);
  std::raise(signal);
  // Process 1 of a container survives that. Only a fault ends it with a core dump, as in glibc's abort().
  std::signal(SIGSEGV, SIG_DFL);
  volatile int* volatile nowhere = nullptr;
  *nowhere = 0;
  _exit(128 + signal);
}

// Runs `step` until it ends, causes a fault or meets a tick.
template <class Step>
void attempt(const Step& step) {
  if (sigsetjmp(crash.after_step, 1) == 0) {
    crash.in_step = true;
    step();
  }
  crash.in_step = false;
}

void abandon_step() {
  if (crash.in_step.exchange(false)) siglongjmp(crash.after_step, 1);
}

// The timer's signal can reach any thread, which passes it on.
void on_tick(int /*signal*/, siginfo_t* info, void* /*context*/) {
  if (info->si_code != SI_TKILL && ++crash.ticks >= kLastTick) end_with(crash.signal);
  if (gettid() == crash.thread) return abandon_step();
  tgkill(getpid(), crash.thread, SIGALRM);
}

// The image's seccomp profile allows setitimer, but not timer_create.
void start_ticks() {
  set_action(SIGALRM, &on_tick);
  unblock(SIGALRM);
  const itimerval timer{.it_interval = kTick, .it_value = kTick};
  setitimer(ITIMER_REAL, &timer, nullptr);
}

// Returns whether the interrupted instruction caused the signal, and would cause it again.
bool is_repeatable(const siginfo_t& info) {
  const int signal = info.si_signo;
  return info.si_code > 0 && (signal == SIGSEGV || signal == SIGBUS || signal == SIGILL || signal == SIGFPE);
}

void add_heading(CrashReport& report, const siginfo_t& info) {
  std::array<char, 16> name{};
  prctl(PR_GET_NAME, name.data());
  report.add("Crash: SIG{} in thread {} ({}) of {}", sigabbrev_np(info.si_signo), name.data(), gettid(),
             build_description.data());
  if (!abort_reason.empty()) {
    report.add("  {}", abort_reason);
  } else if (is_repeatable(info)) {
    report.add("  The fault has code {} and address {}.", info.si_code, info.si_addr);
  } else if (info.si_code <= 0 && info.si_pid != getpid()) {
    report.add("  Process {} sent the signal.", info.si_pid);
  }
}

void write_to_stderr(std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = write(STDERR_FILENO, text.data(), text.size());
    if (written > 0) {
      text.remove_prefix(static_cast<size_t>(written));
    } else if (written < 0 && errno == EAGAIN) {
      pollfd output{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
      poll(&output, 1, -1);
    } else {
      return;
    }
  }
}

void on_fatal_signal(int signal, siginfo_t* info, void* raw_context) {
  if (pid_t first = 0; !crash.thread.compare_exchange_strong(first, gettid())) {
    if (first == gettid()) {
      abandon_step();
      end_with(crash.signal);
    }
    unblock(SIGALRM);
    while (true) pause();
  }
  crash.signal = signal;
  start_ticks();
  add_heading(crash.report, *info);
  auto& context = *static_cast<ucontext_t*>(raw_context);
  const mcontext_t registers = context.uc_mcontext;
  attempt([&] { add_stack_trace(crash.report, *info, context); });
  context.uc_mcontext = registers;
  attempt([] { write_to_stderr(crash.report.text()); });
  if (!is_repeatable(*info)) end_with(signal);
  // The fault repeats after the return, so the core dump has its registers and its address.
  std::signal(signal, SIG_DFL);
}

[[noreturn]] void abort_because(std::string_view reason) {
  abort_reason = reason;
  std::atomic_signal_fence(std::memory_order_seq_cst);
  // abort() takes a lock first.
  std::raise(SIGABRT);
  std::abort();
}

// The default handler writes with stdio, which may block.
[[noreturn]] void on_terminate() {
  if (!std::current_exception()) abort_because("std::terminate was called without an exception.");
  try {
    throw;
  } catch (const std::exception& error) {
    std::array<char, 512> text;
    abort_because(
        {text.data(), fmt::format_to_n(text.data(), text.size(), "Uncaught exception: {}", error.what()).out});
  } catch (...) {
    abort_because("Uncaught exception of an unknown type");
  }
}

}  // namespace

void install_crash_handler(const char* version) {
  prepare_stack_traces();
  fmt::format_to_n(build_description.data(), build_description.size() - 1, "pelton {}, build ID {}", version,
                   program_build_id());
  prepare_main_thread_for_faults();
  for (const int signal : kFaultSignals) set_action(signal, &on_fatal_signal);
  // These signals dump core too, unless the process ignores them, as process 1 does without a handler.
  for (const int signal : {SIGQUIT, SIGXCPU, SIGXFSZ}) {
    struct sigaction inherited{};
    sigaction(signal, nullptr, &inherited);
    if (inherited.sa_handler != SIG_IGN && getpid() != 1) set_action(signal, &on_fatal_signal);
  }
  set_check_reporter(&abort_because);
  std::set_terminate(&on_terminate);
}

}  // namespace pelton::broker
