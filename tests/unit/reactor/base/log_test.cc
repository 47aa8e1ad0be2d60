#include "reactor/base/log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <charconv>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "reactor/base/event_log.h"
#include "reactor/base/printable.h"
#include "reactor/base/priority_log.h"

namespace pelton::log_test {
namespace {

TEST(Printable, ControlBytesAreEscaped) {
  EXPECT_EQ(printable("a key\x1b[31m\n[2026] I forged\x7f\r\t"),
            "a key\\x1b[31m\\x0a[2026] I forged\\x7f\\x0d\\x09");
  EXPECT_EQ(printable(std::string_view("\0", 1)), "\\x00");
  const char* text = "Gr\xc3\xbc\xc3\x9f" "e \\ ~ \xe2\x82\xac \xf0\x9f\x8c\x8a";
  EXPECT_EQ(printable(text), text);
  // No UTF-8: wild bytes, overlong forms, half a character, a surrogate; and C1 controls, which terminals obey too.
  EXPECT_EQ(printable("\xff\x80"), "\\xff\\x80");
  EXPECT_EQ(printable("\xc0\xaf \xe0\x80\xaf"), "\\xc0\\xaf \\xe0\\x80\\xaf");
  EXPECT_EQ(printable("\xe2\x82"), "\\xe2\\x82");
  EXPECT_EQ(printable("\xed\xa0\x80"), "\\xed\\xa0\\x80");
  EXPECT_EQ(printable("\xc2\x9b" "31m"), "\\xc2\\x9b31m");
  EXPECT_EQ(printable(""), "");
}

// stderr is a pipe while one of these lives.
class StderrPipe {
 public:
  StderrPipe() {
    EXPECT_EQ(::pipe(ends_), 0);
    before_ = ::dup(2);
    ::dup2(ends_[1], 2);
    ::close(ends_[1]);
  }
  ~StderrPipe() {
    restore();
    ::close(ends_[0]);
  }
  void restore() {
    if (before_ < 0) return;
    ::dup2(before_, 2);
    ::close(before_);
    before_ = -1;
  }
  // Until nobody has it open for writing.
  std::vector<std::string> lines() {
    std::string all;
    char piece[65536];
    for (ssize_t got; (got = ::read(ends_[0], piece, sizeof piece)) > 0;) all.append(piece, static_cast<size_t>(got));
    std::vector<std::string> lines;
    std::istringstream in(all);
    for (std::string line; std::getline(in, line);) lines.push_back(line);
    return lines;
  }

 private:
  int ends_[2];
  int before_;
};

TEST(Log, ALineIsOneLine) {
  StderrPipe pipe;
  log_start(LogLevel::kInfo);
  log_warn("{} is unknown", "a\nb");
  log_stop();
  pipe.restore();
  std::vector<std::string> lines = pipe.lines();
  ASSERT_EQ(lines.size(), 1u);
  EXPECT_TRUE(lines[0].ends_with("W a\\x0ab is unknown")) << lines[0];
}

TEST(Log, AFloodDoesNotDisplacePriorityLines) {
  constexpr size_t kLines = 5'000;
  StderrPipe pipe;
  log_start(LogLevel::kInfo);
  // The pipe is not read yet, so the ordinary queue overflows.
  for (size_t i = 0; i < kLines; ++i) {
    log_priority_line(LogLevel::kInfo, fmt::format("change\n{}", i));
    log_info("{}", std::string(200, 'x'));
  }
  std::vector<std::string> lines;
  std::jthread reader([&] { lines = pipe.lines(); });
  log_stop();
  pipe.restore();
  reader.join();
  size_t changes = 0;
  for (const std::string& line : lines) changes += line.ends_with(fmt::format("I change\\x0a{}", changes)) ? 1 : 0;
  EXPECT_EQ(changes, kLines);
  EXPECT_LT(lines.size(), 2 * kLines);
}

TEST(Log, EventsAreOffBeforeTheLogStarts) {
  static constinit EventKind kind{"early", "Early"};
  EXPECT_FALSE(events_enabled());
  EXPECT_FALSE(kind.admit());
}

TEST(Log, AFloodOfEventsDisplacesNothingWhileStderrBlocks) {
  constexpr size_t kEvents = 20'000;
  static constinit EventKind flood{"flood", "Flood"};
  static constinit EventKind rare{"rare", "Rare"};
  StderrPipe pipe;
  log_start(LogLevel::kInfo);
  start_event_log();
  size_t admitted = 0;
  // The pipe is not read yet, and the burst alone overfills it.
  for (size_t i = 0; i < kEvents; ++i) {
    if (i == 400) log_error("an error");
    if (i == kEvents / 2 && rare.admit()) rare.log({{"number", i}});
    if (!flood.admit()) continue;
    flood.log({{"text", std::string(500, 'x')}});
    ++admitted;
  }
  std::vector<std::string> lines;
  std::jthread reader([&] { lines = pipe.lines(); });
  stop_event_log();
  log_stop();
  pipe.restore();
  reader.join();
  constexpr std::string_view kReport = "I Suppressed events: kind=\"flood\" count=";
  size_t written = 0, suppressed = 0, others = 0;
  for (const std::string& line : lines) {
    written += line.contains("I Flood: ") ? 1 : 0;
    others += line.ends_with("E an error") || line.ends_with("I Rare: number=10000") ? 1 : 0;
    if (size_t at = line.find(kReport); at != std::string::npos)
      suppressed += std::stoul(line.substr(at + kReport.size()));
  }
  EXPECT_GE(admitted, EventKind::kBurst);
  EXPECT_LT(admitted, kEvents);
  EXPECT_EQ(written, admitted);
  EXPECT_EQ(written + suppressed, kEvents);
  EXPECT_EQ(others, 2u);
}

TEST(LogLimiter, TheBurstRecoversByOneLinePerSecond) {
  constexpr uint64_t kSecond = 1'000'000'000;
  LogLimiter limiter(3);
  auto allowed_at = [&](uint64_t now_ns) {
    size_t count = 0;
    for (uint64_t suppressed = 0; limiter.allow(now_ns, suppressed);) ++count;
    return count;
  };
  EXPECT_EQ(allowed_at(0), 3u);
  EXPECT_EQ(allowed_at(kSecond - 1), 0u);
  EXPECT_EQ(allowed_at(2 * kSecond), 2u);
  EXPECT_EQ(allowed_at(1000 * kSecond), 3u);
}

TEST(Log, LinesThatAreLostAreCounted) {
  constexpr size_t kLines = 5'000;
  StderrPipe pipe;
  log_start(LogLevel::kInfo);
  // Nobody reads: a pipe takes 64 KiB, and the queue a few hundred lines more.
  for (size_t i = 0; i < kLines; ++i) log_info("{}", std::string(200, 'x'));
  std::vector<std::string> lines;
  std::jthread reader([&] { lines = pipe.lines(); });
  log_stop();
  pipe.restore();
  reader.join();
  size_t told = 0, written = 0;
  for (const std::string& line : lines) {
    size_t place = line.find(" log messages were dropped");
    if (place == std::string::npos) {
      ++written;
      continue;
    }
    size_t first = line.rfind(' ', place - 1) + 1, lost = 0;
    std::from_chars(line.data() + first, line.data() + place, lost);
    told += lost;
  }
  EXPECT_LT(written, kLines);
  EXPECT_EQ(written + told, kLines);
}

}  // namespace
}  // namespace pelton::log_test
