// The command that creates and updates the topics, settings, ACLs and quotas that a file declares.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

Command apply_command();

}  // namespace pelton::cli
