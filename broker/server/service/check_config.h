// `pelton --check-config`: prints the effective settings, and runs the checks of startup that change nothing.
//
// Without --test-disk, it writes no file, takes no lock and binds no port, so a broker may be running with the same
// configuration.
#pragma once

#include "broker/server/service/command_line.h"

namespace pelton::broker {

// Prints the report on stdout. Returns 0, or the exit code with which startup would fail. --test-store writes and
// deletes one object in the store of tiered storage.
int check_config(const CommandLine& command);

}  // namespace pelton::broker
