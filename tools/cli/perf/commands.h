// `perf run` and `perf compare` apply one load to one or more sides, in alternating rounds.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli::perf {

Command run_command();
Command compare_command();

}  // namespace pelton::cli::perf
