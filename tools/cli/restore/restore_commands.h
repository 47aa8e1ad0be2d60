// The commands that rebuild a node from an object store, and that make a node its owner.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

Command log_restore_command();
Command log_take_over_command();

}  // namespace pelton::cli
