// LogStartSync lets one shard wait until the log starts that a directory has noted are durable.
//
// The catalog's shard writes the checkpoint, so the object must live until all event loops have stopped.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "broker/core/shard/shard_calls.h"
#include "storage/dir/log_starts.h"

namespace pelton::broker {

class LogStartSync {
 public:
  using Done = std::function<void(Status)>;

  LogStartSync(ShardCalls& calls, storage::LogStarts& log_starts, const storage::LogDir* directory)
      : calls_(calls), log_starts_(log_starts), directory_(directory) {}

  void wait(Done done);

 private:
  void begin();
  void write(CallReply<Status> reply);

  ShardCalls& calls_;
  storage::LogStarts& log_starts_;
  const storage::LogDir* directory_;
  std::vector<Done> waiting_;
  std::vector<Done> covered_;  // The write in flight serves these callers.
  // Only the catalog's shard uses these two.
  storage::LogStartWaiter waiter_;
  std::optional<CallReply<Status>> reply_;
};

}  // namespace pelton::broker
