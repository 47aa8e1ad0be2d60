#include "broker/config/log_dir_paths.h"

#include <filesystem>

namespace pelton::broker {

std::string_view log_dirs_key(const BrokerValues& values) {
  return values.contains("log.dirs") ? "log.dirs" : "log.dir";
}

std::string absolute_directory(std::string_view path) {
  std::error_code unknown;
  std::filesystem::path absolute = std::filesystem::absolute(path, unknown);
  if (unknown) return std::string(path);  // it is empty, or the working directory is gone
  return (absolute / "").lexically_normal().parent_path();
}

}  // namespace pelton::broker
