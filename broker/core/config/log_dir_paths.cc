#include "broker/core/config/log_dir_paths.h"

#include <filesystem>

namespace pelton::broker {

std::string absolute_directory(std::string_view path) {
  std::error_code unknown;
  std::filesystem::path absolute = std::filesystem::absolute(path, unknown);
  if (unknown) return std::string(path);  // it is empty, or the working directory is gone
  return (absolute / "").lexically_normal().parent_path();
}

std::string real_directory(std::string_view path) {
  std::error_code unknown;
  std::string real = std::filesystem::weakly_canonical(path, unknown);
  return absolute_directory(unknown ? path : real);
}

}  // namespace pelton::broker
