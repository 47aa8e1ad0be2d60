#include "broker/config/cordons.h"

#include <filesystem>

#include <fmt/format.h>

#include "broker/config/config_value.h"

namespace pelton::broker {
namespace {

std::string known_as(std::string_view path) {
  std::error_code unknown;
  std::filesystem::path absolute = std::filesystem::absolute(path, unknown);
  return ((unknown ? std::filesystem::path(path) : absolute) / "").lexically_normal();
}

}  // namespace

Cordons::Cordons(std::string_view list) {
  for (const std::string& path : split_list(list)) {
    if (path == "*") {
      all_ = true;
    } else {
      paths_.insert(known_as(path));
    }
  }
}

bool Cordons::has(std::string_view log_dir) const {
  return all_ || (!paths_.empty() && paths_.contains(known_as(log_dir)));
}

std::string Cordons::check(std::string_view log_dirs) const {
  if (all_ && !paths_.empty()) return "* stands alone";
  std::set<std::string> others = paths_;
  for (const std::string& path : split_list(log_dirs)) others.erase(known_as(path));
  return others.empty() ? std::string() : fmt::format("{} is not among the log directories", *others.begin());
}

}  // namespace pelton::broker
