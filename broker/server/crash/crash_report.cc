#include "broker/server/crash/crash_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <string_view>

#include "reactor/base/log_format.h"

namespace pelton::broker {
namespace {

// gmtime_r would take the lock of the time zone.
char* begin_json_line(char* out) {
  const auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
  const auto day = std::chrono::floor<std::chrono::days>(now);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss time(now - day);
  return fmt::format_to(out, R"({{"time":"{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z","level":"error","message":")",
                        static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                        static_cast<unsigned>(date.day()), time.hours().count(), time.minutes().count(),
                        time.seconds().count(), time.subseconds().count());
}

}  // namespace

void CrashReport::add_line(std::string_view line) {
  constexpr size_t kMaxFramingBytes = 128;
  if (size_ + 2 * line.size() + kMaxFramingBytes > buffer_.size()) return;
  const bool json = log_format() == LogFormat::kJson;
  char* out = buffer_.data() + size_;
  if (json) out = begin_json_line(out);
  for (const char byte : line) {
    if (json && (byte == '"' || byte == '\\')) *out++ = '\\';
    *out++ = byte >= ' ' && byte <= '~' ? byte : '?';
  }
  out = std::ranges::copy(std::string_view(json ? "\"}\n" : "\n"), out).out;
  std::atomic_signal_fence(std::memory_order_release);
  size_ = static_cast<size_t>(out - buffer_.data());
}

}  // namespace pelton::broker
