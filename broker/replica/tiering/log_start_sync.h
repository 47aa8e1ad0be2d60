// LogStartSync lets one shard wait until the log starts that a directory has noted are durable.
//
// The catalog's shard writes the checkpoint, so the object must live until all event loops have stopped.
#pragma once

#include <functional>
#include <vector>

#include "reactor/core/shard.h"
#include "storage/dir/log_starts.h"

namespace pelton::broker {

class LogStartSync {
 public:
  using Done = std::function<void(Status)>;

  LogStartSync(Shard& shard, storage::LogStarts& log_starts, const storage::LogDir* directory)
      : shard_(shard), log_starts_(log_starts), directory_(directory) {}

  void wait(Done done);

 private:
  void begin();
  void write(Shard& writer);
  void on_written(Shard& shard);

  Shard& shard_;
  storage::LogStarts& log_starts_;
  const storage::LogDir* directory_;
  std::vector<Done> waiting_;
  std::vector<Done> covered_;  // The write in flight serves these callers.
  // The catalog's shard owns these three between the two messages.
  Shard* writer_ = nullptr;
  storage::LogStartWaiter waiter_;
  Status outcome_;
  Message write_ = Message::bind<&LogStartSync::write>(this);
  Message written_ = Message::bind<&LogStartSync::on_written>(this);
};

}  // namespace pelton::broker
