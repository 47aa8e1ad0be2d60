// The text of a crash report, in a fixed buffer and in the format of the log. It takes no lock and allocates nothing.
#pragma once

#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <string_view>
#include <utility>

namespace pelton::broker {

class CrashReport {
 public:
  // A long line is cut, and a line that does not fit into the buffer is dropped.
  template <class... Arguments>
  void add(fmt::format_string<Arguments...> format, Arguments&&... arguments) {
    std::array<char, kMaxLineBytes> line;
    char* end = fmt::format_to_n(line.data(), line.size(), format, std::forward<Arguments>(arguments)...).out;
    add_line({line.data(), end});
  }

  // It has only whole lines, even if a signal has ended a call of add().
  [[nodiscard]] std::string_view text() const { return {buffer_.data(), size_}; }

 private:
  static constexpr size_t kMaxLineBytes = 1024;

  void add_line(std::string_view line);

  std::array<char, 16'384> buffer_{};
  size_t size_ = 0;
};

}  // namespace pelton::broker
