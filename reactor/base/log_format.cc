#include "reactor/base/log_format.h"

#include <unistd.h>

#include <array>
#include <atomic>
#include <ctime>
#include <utility>

#include "reactor/base/json_string.h"
#include "reactor/base/printable.h"

namespace pelton {
namespace {

std::atomic<LogFormat> chosen_log_format{LogFormat::kText};

std::string rfc3339_now() {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  tm utc{};
  gmtime_r(&now.tv_sec, &utc);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", utc.tm_year + 1900, utc.tm_mon + 1, utc.tm_mday,
                     utc.tm_hour, utc.tm_min, utc.tm_sec, now.tv_nsec / 1'000'000);
}

}  // namespace

void log_set_format(LogFormat format) { chosen_log_format.store(format, std::memory_order_relaxed); }

LogFormat log_format() { return chosen_log_format.load(std::memory_order_relaxed); }

const char* log_pattern() { return log_format() == LogFormat::kJson ? "%v" : "[%Y-%m-%d %H:%M:%S,%e] %L %v"; }

void append_log_json_string(std::string& out, std::string_view text) {
  append_json_string(out, printable(text), {.escape_line_separators = true});
}

std::string render_log_line(LogLevel level, std::string_view text, std::string_view json_members) {
  if (log_format() == LogFormat::kText) return printable(text);
  static constexpr auto kNames = std::to_array<std::string_view>({"trace", "debug", "info", "warn", "error"});
  std::string line =
      fmt::format(R"({{"time":"{}","level":"{}","message":)", rfc3339_now(), kNames.at(std::to_underlying(level)));
  append_log_json_string(line, text);
  line += json_members;
  line += '}';
  return line;
}

void log_fatal(std::string_view text) {
  const std::string line = render_log_line(LogLevel::kError, text) + '\n';
  // A blocked writer of the queue may hold the lock of stdio.
  [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, line.data(), line.size());
}

}  // namespace pelton
