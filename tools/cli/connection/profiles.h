// Profiles and environment variables, which hold the address and the login. A profile is a properties file in the
// user's configuration directory, and is read like the file of --command-config.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/base/command.h"
#include "tools/cli/connection/client_properties.h"

namespace pelton::cli {

// Returns the names in sorted order.
std::vector<std::string> profile_names();

// Adds the properties that `properties` lacks, from --command-config, a profile or the environment. Returns the result
// of add_command_config().
FileNotes add_stored_properties(Arguments& arguments, Arguments::Pairs& properties);

Command profile_list_command();
Command profile_create_command();
Command profile_delete_command();

}  // namespace pelton::cli
