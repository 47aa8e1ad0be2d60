// What the program prints besides its log: help, usage errors and the report of --check-config. fmt::print would throw
// if a write failed. Only the main thread calls these functions.
#pragma once

#include <cerrno>
#include <cstdio>
#include <string_view>

#include "broker/server/service/command_line.h"
#include "reactor/base/result.h"

namespace pelton::broker {

// The errno value of the first failed write to standard output, or 0. Later text is dropped.
inline int stdout_error = 0;

inline void print_to_stdout(std::string_view text) {
  if (stdout_error != 0) return;
  if (std::fwrite(text.data(), 1, text.size(), stdout) < text.size() || std::fflush(stdout) != 0) stdout_error = errno;
}

inline void print_to_stderr(std::string_view text) { std::fwrite(text.data(), 1, text.size(), stderr); }

// Reports lost output, which turns the exit code 0 into a failure. A closed pipe is no loss, because its reader has all
// that it wants.
[[nodiscard]] inline int finish_output(int exit_code) {
  if (stdout_error == 0 || stdout_error == EPIPE) return exit_code;
  print_to_stderr("pelton: cannot write to standard output: " + to_string(SysError{stdout_error}) + '\n');
  return exit_code == 0 ? kExitStart : exit_code;
}

}  // namespace pelton::broker
