// The leader epochs that the batches of a log show, for comparison with its leader-epoch-checkpoint file.
#pragma once

#include <cstdint>
#include <vector>

#include "storage/format/leader_epochs.h"

namespace pelton::storage {

// Invariant: the runs ascend strictly by epoch and by offset.
class EpochRuns {
 public:
  // Takes the next batch. As in a broker, a lower epoch drops the higher ones before it, and a negative one is ignored.
  void add(int32_t epoch, int64_t first_offset, int64_t last_offset);
  void add(const EpochRuns& later);

  // Returns whether `listed` has the right epoch for every batch from `log_start` on.
  [[nodiscard]] bool agree_with(const LeaderEpochs& listed, int64_t log_start) const;
  // Returns epochs that begin with their first batches.
  [[nodiscard]] LeaderEpochs epochs() const;

 private:
  struct Run {
    int32_t epoch = 0;
    int64_t first_offset = 0;
    int64_t last_offset = 0;
  };

  std::vector<Run> runs_;
};

}  // namespace pelton::storage
