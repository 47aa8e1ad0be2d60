// The commands that work on the files of a stopped broker (docs/repair.md). They return kCorruptMessage for damage.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

Command log_dump_command();
Command log_verify_command();
Command log_repair_command();
Command log_adopt_command();
Command log_restore_metadata_command();
Command log_accept_metadata_command();

}  // namespace pelton::cli
