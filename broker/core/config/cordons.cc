#include "broker/core/config/cordons.h"

#include <fmt/format.h>

#include "broker/core/config/config_value.h"
#include "broker/core/config/log_dir_paths.h"

namespace pelton::broker {
namespace {

// A shard spells each of them out, in one turn.
constexpr size_t kMostCordons = 256;

}  // namespace

Cordons::Cordons(std::string_view list) {
  std::vector<std::string> paths = split_list(list);
  if (paths.size() > kMostCordons) paths.resize(kMostCordons);
  for (const std::string& path : paths) {
    if (path == "*") {
      all_ = true;
    } else {
      paths_.insert(absolute_directory(path));
    }
  }
}

bool Cordons::has(std::string_view log_dir) const {
  return all_ || (!paths_.empty() && paths_.contains(absolute_directory(log_dir)));
}

std::string Cordons::check(std::string_view list, const std::vector<std::string>& log_dirs) const {
  if (split_list(list).size() > kMostCordons) return fmt::format("at most {} entries are allowed", kMostCordons);
  Cordons next(list);
  if (next.all_ && !next.paths_.empty()) return "* cannot be combined with other entries";
  for (const std::string& path : paths_) next.paths_.erase(path);
  for (const std::string& path : log_dirs) next.paths_.erase(absolute_directory(path));
  if (next.paths_.empty()) return {};
  return fmt::format("{} is not among the log directories", *next.paths_.begin());
}

}  // namespace pelton::broker
