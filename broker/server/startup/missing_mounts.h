// Keeps the broker from formatting the mount point of a disk that is not mounted. Its records would vanish under the
// next mount. The functions block, and are for startup and --check-config.
#pragma once

#include <span>
#include <string>

#include "broker/core/config/broker_config.h"
#include "reactor/base/result.h"
#include "reactor/core/file_system.h"
#include "storage/dir/log_dir_survey.h"

namespace pelton::broker {

// Fails if the directory must not be formatted. Otherwise it returns a warning, which is empty if all is well.
Result<std::string, std::string> check_mount(const BrokerConfig& config, const std::string& directory,
                                             bool is_formatted);

// Marks such directories as withheld. Fails if a single node needs one of them for its metadata log, which is in the
// first.
Result<void, std::string> withhold_unmounted(FileSystem& files, const BrokerConfig& config,
                                             std::span<storage::LogDirSurvey> directories);

}  // namespace pelton::broker
