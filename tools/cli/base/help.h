// Lists the commands, and suggests a name for a mistyped one. A family is the first word of two-word commands.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/base/command.h"

namespace pelton::cli {

// Returns the command that the words start with and removes its name from them, or returns null.
const Command* take_command(std::span<const Command> commands, std::span<const std::string_view>& words);
// Returns the words that can follow the family's name, or all first words if `family` is empty.
std::vector<std::string_view> command_words(std::span<const Command> commands, std::string_view family);

std::string overview(std::span<const Command> commands);
std::string family_help(std::span<const Command> commands, std::string_view family);
// `words` must not be empty.
std::string unknown_command_message(std::span<const Command> commands, std::span<const std::string_view> words);

// Returns " (did you mean 'NAME'?)", or an empty string if no name is similar.
std::string suggestion(std::string_view typed, const std::vector<std::string_view>& names);

}  // namespace pelton::cli
