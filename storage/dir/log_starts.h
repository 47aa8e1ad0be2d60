// LogStarts: the log-start-offset-checkpoints of all data directories, each written by a LogStartCheckpoint.
//
// Owner shard: the one that writes the checkpoints. Lifetime: outlived by the data directories.
#pragma once

#include <memory>
#include <set>
#include <vector>

#include "storage/dir/log_dirs.h"
#include "storage/dir/log_start_checkpoint.h"

namespace pelton::storage {

class LogStarts {
 public:
  LogStarts(Io& io, const LogDirs& directories);
  LogStarts(const LogStarts&) = delete;
  LogStarts& operator=(const LogStarts&) = delete;

  // As LogStartCheckpoint, for every directory that is online; where nothing has changed nothing is written.
  // wait() covers only `directories`, so that another disk cannot delay it.
  void wait(LogStartWaiter& waiter, const std::set<const LogDir*>& directories);
  void write();
  void stop(SysError error);

 private:
  struct File {
    const LogDir* directory;
    std::unique_ptr<LogStartCheckpoint> checkpoint;
  };
  struct Round;  // a wait for several files

  std::vector<File> files_;
};

}  // namespace pelton::storage
