// Reports the commit journals that a shutdown has left. A log that has failed or is offline keeps its entries, and the
// operator has to know that before another release or Apache Kafka opens the directory.
#pragma once

#include "reactor/core/file_system.h"
#include "storage/dir/log_dirs.h"

namespace pelton::broker {

// Logs a warning with the remedy for each such log directory. It blocks, so call it after the event loops have ended.
void warn_about_kept_journals(FileSystem& files, const storage::LogDirs& directories);

}  // namespace pelton::broker
