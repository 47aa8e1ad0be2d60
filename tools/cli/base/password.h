// Reads passwords. They never come from the command line, which other users of the machine can see.
#pragma once

#include <string>
#include <string_view>

#include "tools/cli/base/command.h"

namespace pelton::cli {

// Returns the first line of the file that the option names, which may be a pipe. A failure is a usage error.
std::string read_password_file(Arguments& arguments, std::string_view option);

// Returns the first line of standard input. On a terminal, it prompts twice and does not echo the input.
Expected<std::string> read_new_password(std::string_view user);

}  // namespace pelton::cli
