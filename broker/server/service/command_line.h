// The command line, and what else the configuration is read from: the properties file and the environment.
//
// Owner: main's thread, before anything else exists.
#pragma once

#include <expected>
#include <string>

#include "broker/core/config/load_config.h"

namespace pelton::broker {

// Exit codes of the process. 0: a clean stop, --help, --version.
constexpr int kExitStart = 1;    // the machine, the data directory or the cluster does not allow to run
constexpr int kExitConfig = 2;   // the configuration or the command line is wrong
constexpr int kExitUnclean = 3;  // stopped, but the next start has to recover

struct CommandLine {
  ConfigSources sources;
  bool check_config = false;
  bool brief = false;
  bool test_store = false;
  bool test_disk = false;
};

// What there is to configure the broker with. Otherwise the process is to end with the exit code given: after
// --help and --version, and after a mistake; both were answered on stdout or stderr.
std::expected<CommandLine, int> read_command_line(int argc, char** argv, const std::string& version);

}  // namespace pelton::broker
