#include "broker/server/crash/crash_handler.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <link.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <latch>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>

#include "reactor/base/check.h"
#include "reactor/base/log_format.h"

namespace pelton::broker::crash_handler_test {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;
using testing::MatchesRegex;
using testing::Not;

struct Death {
  int signal = 0;
  std::string output;
};

Death run_child(const std::function<void()>& body) {
  std::array<int, 2> ends{};
  CHECK(pipe(ends.data()) == 0);
  const pid_t child = fork();
  CHECK(child >= 0);
  if (child == 0) {
    const rlimit no_core{};
    setrlimit(RLIMIT_CORE, &no_core);
    dup2(ends[1], STDERR_FILENO);
    install_crash_handler("1.2.3");
    // GoogleTest would catch an exception on the calling thread.
    [&]() noexcept { body(); }();
    _exit(0);
  }
  close(ends[1]);
  int status = 0;
  CHECK(waitpid(child, &status, 0) == child);
  Death death{.signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0};
  std::array<char, 4096> piece{};
  for (ssize_t got = 0; (got = read(ends[0], piece.data(), piece.size())) > 0;)
    death.output.append(piece.data(), static_cast<size_t>(got));
  close(ends[0]);
  return death;
}

// The handler's time limit cuts the report of a process that loses its core, so such a crash is repeated.
Death crash_with_trace(const std::function<void()>& body) {
  Death death;
  for (int attempt = 0; attempt < 10 && !death.output.contains("  #2 "); ++attempt) death = run_child(body);
  EXPECT_THAT(death.output, ContainsRegex("  #[0-9]+ pelton\\+0x[0-9a-f]+"));
  return death;
}

void write_to_null() {
  volatile int* volatile nowhere = nullptr;
  *nowhere = 1;
}

int overflow_stack(int depth) {
  const volatile int kept = depth;
  return depth < 0 ? 0 : overflow_stack(depth + 1) + kept;
}

void fill_stderr() {
  fcntl(STDERR_FILENO, F_SETFL, O_NONBLOCK);
  while (write(STDERR_FILENO, "x", 1) == 1) {
  }
}

// The broker's file threads block all signals too.
void on_masked_thread(const std::function<void()>& body) {
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, nullptr);
  std::thread([&] {
    pthread_setname_np(pthread_self(), "masked");
    body();
  }).join();
}

TEST(CrashHandler, AFaultNamesTheVersionAndTheThread) {
  const Death death = crash_with_trace([] { on_masked_thread(write_to_null); });
  EXPECT_EQ(death.signal, SIGSEGV);
  EXPECT_THAT(death.output, ContainsRegex("^Crash: SIGSEGV in thread masked \\([0-9]+\\) of pelton 1.2.3, build ID "));
  EXPECT_THAT(death.output, HasSubstr("address 0x0.\n  #0 pelton+0x"));
}

TEST(CrashHandler, EachSignalEndsTheProcessItself) {
  for (const int signal : {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGTRAP, SIGSYS, SIGABRT})
    EXPECT_EQ(crash_with_trace([&] { std::raise(signal); }).signal, signal);
}

TEST(CrashHandler, AStackOverflowIsReportedOnEveryThread) {
  const auto overflow = [] {
    const rlimit stack{.rlim_cur = 1 << 20, .rlim_max = 1 << 20};
    setrlimit(RLIMIT_STACK, &stack);
    overflow_stack(0);
  };
  EXPECT_EQ(crash_with_trace(overflow).signal, SIGSEGV);
  const Death death = crash_with_trace([&] { on_masked_thread(overflow); });
  EXPECT_EQ(death.signal, SIGSEGV);
  EXPECT_THAT(death.output, Not(HasSubstr("#64 ")));
}

TEST(CrashHandler, ACallThroughANullPointerShowsItsCaller) {
  const Death death = crash_with_trace([] {
    void (*volatile callback)() = nullptr;
    callback();
  });
  EXPECT_EQ(death.signal, SIGSEGV);
  EXPECT_THAT(death.output, HasSubstr("  #0 0x0\n  #1 pelton+0x"));
}

TEST(CrashHandler, AFailedCheckAndAnExceptionGiveTheirReasons) {
  const Death check = crash_with_trace([] { CHECK(getpid() < 0, "two\nlines"); });
  EXPECT_EQ(check.signal, SIGABRT);
  EXPECT_THAT(check.output, HasSubstr("CHECK failed: getpid() < 0: two?lines\n"));
  const Death thrown = crash_with_trace([] { on_masked_thread([] { throw std::runtime_error("lost"); }); });
  EXPECT_EQ(thrown.signal, SIGABRT);
  EXPECT_THAT(thrown.output, HasSubstr("Uncaught exception: lost\n"));
}

TEST(CrashHandler, OnlyTheFirstOfTwoCrashesIsReported) {
  const Death death = crash_with_trace([] {
    std::latch both(2);
    const auto crash_together = [&] {
      both.arrive_and_wait();
      write_to_null();
    };
    const std::jthread other(crash_together);
    crash_together();
  });
  EXPECT_EQ(death.signal, SIGSEGV);
  EXPECT_EQ(death.output.rfind("Crash: "), 0U) << death.output;
}

TEST(CrashHandler, AFullPipeDoesNotKeepTheProcessAlive) {
  for (const int flags : {0, O_NONBLOCK}) {
    const auto blocked = [&](const std::function<void()>& crash) {
      return run_child([&] {
        fill_stderr();
        fcntl(STDERR_FILENO, F_SETFL, flags);
        crash();
      });
    };
    EXPECT_EQ(blocked([] { on_masked_thread(write_to_null); }).signal, SIGSEGV);
    EXPECT_EQ(blocked([] { std::thread(write_to_null).join(); }).signal, SIGSEGV);
    EXPECT_EQ(blocked([] { CHECK(getpid() < 0); }).signal, SIGABRT);
  }
}

TEST(CrashHandler, TheTraceNeedsNoLockOfTheLoader) {
  const Death death = crash_with_trace([] {
    const auto crash_elsewhere = [](dl_phdr_info*, size_t, void*) {
      std::thread(write_to_null).join();
      return 1;
    };
    dl_iterate_phdr(crash_elsewhere, nullptr);
  });
  EXPECT_EQ(death.signal, SIGSEGV);
}

TEST(CrashHandler, AFaultOfTheUnwinderKeepsTheReportAndTheSignal) {
  const auto damage_stack = [] {
    // The frame starts with the caller's frame pointer and the return address.
    static_cast<volatile uintptr_t*>(__builtin_frame_address(0))[1] = 16;
    std::raise(SIGBUS);
  };
  const Death death = crash_with_trace(damage_stack);
  EXPECT_EQ(death.signal, SIGBUS);
}

TEST(CrashHandler, TheJsonFormatHasAnObjectInEachLine) {
  const Death death = crash_with_trace([] {
    log_set_format(LogFormat::kJson);
    CHECK(getpid() < 0, "a \"quoted\\\" text");
  });
  std::istringstream lines(death.output);
  for (std::string line; std::getline(lines, line);) {
    EXPECT_THAT(line, MatchesRegex(R"(\{"time":"2[-0-9]{9}T[:0-9]{8}\.[0-9]{3}Z","level":"error",)"
                                   R"("message":"([^"\]|\\["\])*"\})"));
  }
}

}  // namespace
}  // namespace pelton::broker::crash_handler_test
