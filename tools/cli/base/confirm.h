// The confirmation of destructive commands.
#pragma once

#include <string_view>

#include "tools/cli/base/command.h"

namespace pelton::cli {

constexpr Option kYesOption = {"--yes", "", "Do not ask for confirmation."};

// Returns whether a terminal can show a question and take the reply.
bool can_ask();

// Shows `plan` on standard error, and succeeds if --yes is present or the user agrees on a terminal. The plan is a
// sentence such as "This deletes topic orders.", and is escaped here. `details` is the result of table().
Error confirm(const Arguments& arguments, std::string_view plan, std::string_view details = {});

// Returns whether the command was typed at a shell's prompt. A command that scripts have always been able to run
// without --yes calls confirm() only then.
bool typed_at_prompt();

}  // namespace pelton::cli
