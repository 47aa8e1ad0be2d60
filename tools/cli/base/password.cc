#include "tools/cli/base/password.h"

#include <fmt/format.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <fstream>
#include <iostream>
#include <optional>

#include "reactor/base/printable.h"
#include "reactor/base/text_encoding.h"
#include "tools/cli/base/terminal.h"

namespace pelton::cli {
namespace {

constexpr size_t kMaxPasswordBytes = 4095;

// Returns an empty string if the line is empty, too long or unreadable. A byte order mark is not part of the line.
std::string first_line_of(std::istream& input) {
  constexpr size_t kMaxInputBytes = 64 * 1024;
  std::string line;
  bool is_wide = false;
  // The writer of a pipe may keep it open. In UTF-16 and UTF-32, however, any character may contain a newline byte.
  for (char next = 0; line.size() < kMaxInputBytes && input.get(next) && (is_wide || next != '\n');) {
    line += next;
    if (line.size() <= 4) is_wide |= line == "\xFF\xFE" || line == "\xFE\xFF" || std::ranges::count(line, '\0') >= 2;
  }
  if (is_wide) line = decode_text_file(line, "").value_or("");
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  if (line.starts_with(kByteOrderMark)) line.erase(0, kByteOrderMark.size());
  line = line.substr(0, line.find('\n'));
  if (line.ends_with('\r')) line.pop_back();
  if (input.bad() || line.size() > kMaxPasswordBytes) return {};
  if (line.ends_with(' ') || line.ends_with('\t'))
    report("warning: the blank at the end of the line is part of the password");
  return line;
}

// Turns the terminal's echo off, and catches SIGINT and SIGTERM so that the destructor can turn it on again.
class HiddenInput {
 public:
  explicit HiddenInput(const termios& original) : original_(original), hidden_(original) {
    hidden_.c_lflag &= ~static_cast<tcflag_t>(ECHO | ECHONL);
    ::sigaction(SIGINT, nullptr, &on_interrupt_);
    ::sigaction(SIGTERM, nullptr, &on_terminate_);
    catch_interrupts();
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden_);
  }
  HiddenInput(const HiddenInput&) = delete;
  HiddenInput& operator=(const HiddenInput&) = delete;
  ~HiddenInput() {
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &original_);
    ::sigaction(SIGINT, &on_interrupt_, nullptr);
    ::sigaction(SIGTERM, &on_terminate_, nullptr);
  }

  // Returns an empty string after an interrupt or at the end of the input.
  std::string prompt(std::string_view text) {
    print_to_stderr(text);
    std::optional<std::string_view> line;
    while (!line && !lines_.at_end()) {
      // A shell turns the echo on when it suspends the process.
      ::tcsetattr(STDIN_FILENO, TCSANOW, &hidden_);
      auto next = lines_.next();
      if (!next) break;
      line = *next;
    }
    print_to_stderr("\n");
    return std::string(line.value_or(""));
  }

 private:
  termios original_;
  termios hidden_;
  struct sigaction on_interrupt_{};
  struct sigaction on_terminate_{};
  LineReader lines_;
};

}  // namespace

std::string read_password_file(Arguments& arguments, std::string_view option) {
  std::ifstream file(arguments.text(option));
  std::string password = first_line_of(file);
  if (password.empty()) {
    arguments.fail(fmt::format("{}: {} must be readable, with a first line of 1 to {} bytes", option,
                               arguments.text(option), kMaxPasswordBytes));
  }
  return password;
}

Expected<std::string> read_new_password(std::string_view user) {
  termios terminal{};
  if (::tcgetattr(STDIN_FILENO, &terminal) != 0) {
    std::string password = first_line_of(std::cin);
    if (!password.empty()) return password;
    return Error(
        ErrorCode::kInvalidArgument,
        fmt::format("the first line of standard input must be a password of 1 to {} bytes", kMaxPasswordBytes));
  }
  HiddenInput input(terminal);
  std::string password = input.prompt(fmt::format("New password for {}: ", printable(user)));
  std::string repeated = password.empty() ? "" : input.prompt("Repeat the password: ");
  if (repeated.empty() || interrupted()) return Error(ErrorCode::kInvalidArgument, "no password was entered");
  if (repeated != password) return Error(ErrorCode::kInvalidArgument, "the two passwords differ");
  return password;
}

}  // namespace pelton::cli
