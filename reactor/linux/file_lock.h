// Locks a file against every broker that may use the same log directory.
//
// Linux has two independent kinds of advisory lock. Apache Kafka takes an fcntl lock (FileChannel.tryLock), and earlier
// versions of Pelton take only an flock, so both are held. The fcntl lock is an open file description lock: unlike a
// classic one, it is not released when the process closes another descriptor of the file.
#pragma once

#include <string>

#include "reactor/core/file_system.h"

namespace pelton::posix {

// Implements FileSystem::lock. Closing the returned descriptor releases both locks. A directory gets only the flock.
Result<FileFd> lock_file(FileSystem& files, const std::string& path);

}  // namespace pelton::posix
