// WritebackBarrier lets the group commits of all shards on one disk end their writeback together, so that their syncs
// share one commit of the file system (docs/design/group-commit.md).
//
// Only file threads use it.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <mutex>

namespace pelton::storage {

class WritebackBarrier {
 public:
  // Call it before the writeback, and pass its result to leave().
  uint64_t enter();
  // Waits until all who have entered have called it. One that takes too long is left behind, and delays nobody again.
  void leave(uint64_t round);

 private:
  std::mutex mutex_;
  std::condition_variable round_ended_;
  uint64_t round_ = 0;
  size_t writing_ = 0;
};

}  // namespace pelton::storage
