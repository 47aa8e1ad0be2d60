// The commands that rebuild a node from an object store.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

Command log_restore_command();

}  // namespace pelton::cli
