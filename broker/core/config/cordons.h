// Cordons: the log directories that take no new partitions (cordoned.log.dirs, KIP-1066). A directory is known by its
// absolute path, so that what DescribeLogDirs tells of a relative one may be used.
//
// Owner shard: none; a value, part of BrokerConfig.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace pelton::broker {

inline constexpr std::string_view kCordonsKey = "cordoned.log.dirs";

class Cordons {
 public:
  Cordons() = default;
  // list: paths with commas between them, or * for all directories. Only so many count as check() allows.
  explicit Cordons(std::string_view list);

  bool has(std::string_view log_dir) const;
  // Why `list` may not take the place of these; empty: it may. Only what it adds has to be among `log_dirs`: a cordon
  // outlives a directory that was taken out of them.
  std::string check(std::string_view list, const std::vector<std::string>& log_dirs) const;

 private:
  bool all_ = false;
  std::set<std::string> paths_;
};

}  // namespace pelton::broker
