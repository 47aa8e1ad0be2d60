#include "broker/config/cordons.h"

#include <fmt/format.h>

#include "broker/config/config_value.h"
#include "broker/config/log_dir_paths.h"

namespace pelton::broker {

Cordons::Cordons(std::string_view list) {
  for (const std::string& path : split_list(list)) {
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

std::string Cordons::check(std::string_view log_dirs) const {
  if (all_ && !paths_.empty()) return "* stands alone";
  std::set<std::string> others = paths_;
  for (const std::string& path : split_list(log_dirs)) others.erase(absolute_directory(path));
  return others.empty() ? std::string() : fmt::format("{} is not among the log directories", *others.begin());
}

}  // namespace pelton::broker
