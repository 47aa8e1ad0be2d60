#include "reactor/base/check.h"

#include <array>
#include <cstdlib>

#include "reactor/base/check_reporter.h"
#include "reactor/base/log_format.h"

namespace pelton {
namespace {

CheckReporter check_reporter = &log_fatal;

}  // namespace

void set_check_reporter(CheckReporter reporter) { check_reporter = reporter; }

void check_failed(const char* file, int line, const char* condition, const char* message) noexcept {
  // The heap may be damaged.
  std::array<char, 1024> text;
  char* end = fmt::format_to_n(text.data(), text.size(), "{}:{}: CHECK failed: {}{}{}", file, line, condition,
                               *message ? ": " : "", message)
                  .out;
  check_reporter({text.data(), end});
  std::abort();
}

}  // namespace pelton
