// The commands that produce and consume records.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

Command produce_command();
Command consume_command();

}  // namespace pelton::cli
