#include "tools/cli/base/confirm.h"

#include <fmt/format.h>
#include <strings.h>
#include <unistd.h>

#include <string>

#include "reactor/base/printable.h"
#include "tools/cli/base/terminal.h"

namespace pelton::cli {
namespace {

bool user_agrees() {
  print_to_stderr("Continue? [y/N] ");
  for (LineReader reader; !reader.at_end();) {
    auto line = reader.next();
    if (!line) break;
    if (!*line) continue;
    std::string word(**line);
    return ::strcasecmp(word.c_str(), "y") == 0 || ::strcasecmp(word.c_str(), "yes") == 0;
  }
  print_to_stderr("\n");
  return false;
}

}  // namespace

bool can_ask() { return ::isatty(STDIN_FILENO) == 1 && ::isatty(STDERR_FILENO) == 1; }

Error confirm(const Arguments& arguments, std::string_view plan, std::string_view details) {
  print_to_stderr(fmt::format("{}\n{}", printable(plan), details));
  if (arguments.has(kYesOption.name)) return {};
  if (!can_ask()) return {ErrorCode::kInvalidArgument, "nothing was changed; add --yes to confirm"};
  return user_agrees() ? Error() : Error(ErrorCode::kInvalidArgument, "nothing was changed");
}

// A script inherits the terminal, but only an interactive shell makes a command the leader of the foreground process
// group. A session leader was started by a program such as "docker exec -t" or "ssh -t", which scripts use too.
bool typed_at_prompt() { return can_ask() && ::tcgetpgrp(STDIN_FILENO) == ::getpid() && ::getsid(0) != ::getpid(); }

}  // namespace pelton::cli
