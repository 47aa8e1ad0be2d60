// Shell completion. The shells' scripts only call `pelton-cli __complete WORD...`, so they never become outdated.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "tools/cli/base/command.h"

namespace pelton::cli {

Command completion_command();

// Returns the candidates for the last word, one on each line. Without any, the shell completes a file name.
std::string complete(std::span<const Command> commands, std::span<const std::string_view> words);

}  // namespace pelton::cli
