// Reads the mounts of this process, and those that the host declares. The functions block.
//
// `root` is prepended to the paths of the files that they read, for tests.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace pelton {

// A line of proc_pid_mountinfo(5).
struct Mount {
  std::string id;
  std::string parent_id;
  std::string device;
  std::string root;  // This directory of the file system is mounted.
  std::string point;
  std::string type;
  std::string super_options;
};

std::vector<Mount> read_mounts(const std::string& root = "");

// Says that `path` is at or below a mount point that fstab or a mount unit declares and that is not mounted, or returns
// nothing. It ignores /, swap, noauto and automounts.
std::optional<std::string> describe_missing_mount(const std::string& path, const std::string& root = "");

}  // namespace pelton
