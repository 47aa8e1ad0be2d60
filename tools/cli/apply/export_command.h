// The command that writes a cluster's topics, settings, ACLs and quotas as a file for `apply`.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

Command export_command();

}  // namespace pelton::cli
