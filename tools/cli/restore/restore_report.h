// Prints what a restore brings back and what is lost.
#pragma once

#include "tools/cli/base/command.h"
#include "tools/cli/restore/restore_plan.h"

namespace pelton::cli::logs {

Error print_restore_report(const Arguments& arguments, const RestorePlan& plan, bool executed);

}  // namespace pelton::cli::logs
