// Decides whether this broker may serve its log directories, before any file in them is changed.
//
// It refuses directories with state that Pelton would destroy or misrepresent, such as tiered storage or other nodes.
// State that an earlier Pelton release has already served only causes a warning, because a refusal would lock in the
// records that were acknowledged since. This blocks and runs on the starting thread.
#pragma once

#include <memory>
#include <span>
#include <string>

#include "broker/core/config/broker_config.h"
#include "broker/core/metadata/replay.h"
#include "reactor/base/result.h"
#include "reactor/core/file_system.h"
#include "storage/dir/log_dir_survey.h"

namespace pelton::broker {

// The first of `directories` holds the metadata log. Blank directories that may be unmounted disks are marked as
// withheld. Returns the replayed metadata, so that startup does not read it again, or null if the log is empty. The
// error is one sentence for the user.
Result<std::unique_ptr<CatalogReplay>, std::string> inspect_log_dirs(FileSystem& files, BrokerConfig config, int shards,
                                                                     std::span<storage::LogDirSurvey> directories);

}  // namespace pelton::broker
