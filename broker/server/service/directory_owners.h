// Finds the owners of the broker's directories and files. A broker that has run as root leaves files that the
// service's user cannot write, which takes their partitions offline.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/config/broker_config.h"

namespace pelton::broker {

// Returns each log directory once, starting with that of the metadata log.
std::vector<std::string> all_log_directories(const BrokerConfig& config);

// Returns the directory itself, or the ancestor in which startup would create it.
std::filesystem::path nearest_existing(std::filesystem::path path);

// If the process runs as root, returns a warning for each of its directories that belongs to another user.
std::vector<std::string> warn_about_running_as_root(const BrokerConfig& config);

// Returns the advice for a directory in which this process lacks a permission.
std::string ownership_remedy(const std::string& directory);

struct ForeignFiles {
  std::string message;  // It names one of the files, and the chown command.
  // This process's user could not use a partition, a journal or the lock file.
  bool blocks_broker = false;
};

// Looks for files of other users that the broker's user cannot write, in the directory and its subdirectories. For
// root, the broker's user is presumed to be the owner of the directory.
std::optional<ForeignFiles> find_foreign_files(const std::string& directory);

}  // namespace pelton::broker
