#include "broker/server/startup/missing_mounts.h"

#include <fmt/format.h>

#include <optional>

#include "reactor/base/log.h"
#include "reactor/linux/mounts.h"

namespace pelton::broker {

Result<std::string, std::string> check_mount(const BrokerConfig& config, const std::string& directory,
                                             bool is_formatted) {
  const std::optional<std::string> missing = describe_missing_mount(directory);
  if (!missing) return std::string();
  if (is_formatted || config.format_unmounted) {
    return fmt::format("{}. Mounting it would hide the records of this directory", *missing);
  }
  return std::unexpected(
      fmt::format("it is not formatted, because {}. Mount the disk and restart the broker. To use the directory "
                  "without that disk, set pelton.log.dirs.format.unmounted=true",
                  *missing));
}

Result<void, std::string> withhold_unmounted(FileSystem& files, const BrokerConfig& config,
                                             std::span<storage::LogDirSurvey> directories) {
  if (!files.exists("/proc/self/mountinfo")) return {};  // A simulated machine has no mounts.
  for (storage::LogDirSurvey& directory : directories) {
    if (!directory.withheld.empty()) continue;
    const auto warning = check_mount(config, directory.path, directory.properties.has_value());
    if (warning && !warning->empty()) log_warn("Log directory {}: {}", directory.path, *warning);
    if (warning) continue;
    directory.withheld = warning.error();
    if (&directory == directories.data() && !config.cluster.enabled) {
      return std::unexpected(fmt::format("{}: {}", directory.path, directory.withheld));
    }
  }
  return {};
}

}  // namespace pelton::broker
