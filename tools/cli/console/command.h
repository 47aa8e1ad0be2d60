// The command `console` serves a web page for the whole cluster on the loopback address.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

Command console_command();

}  // namespace pelton::cli
