#include "storage/format/epoch_runs.h"

#include <algorithm>

namespace pelton::storage {

void EpochRuns::add(int32_t epoch, int64_t first_offset, int64_t last_offset) {
  if (epoch < 0) return;
  if (!runs_.empty() && runs_.back().epoch == epoch) {
    runs_.back().last_offset = last_offset;
    return;
  }
  while (!runs_.empty() && runs_.back().epoch >= epoch) runs_.pop_back();
  runs_.push_back({epoch, first_offset, last_offset});
}

void EpochRuns::add(const EpochRuns& later) {
  for (const Run& run : later.runs_) add(run.epoch, run.first_offset, run.last_offset);
}

bool EpochRuns::agree_with(const LeaderEpochs& listed, int64_t log_start) const {
  return std::ranges::all_of(runs_, [&](const Run& run) {
    return run.last_offset < log_start || (listed.epoch_of(std::max(run.first_offset, log_start)) == run.epoch &&
                                           listed.epoch_of(run.last_offset) == run.epoch);
  });
}

LeaderEpochs EpochRuns::epochs() const {
  LeaderEpochs epochs;
  for (const Run& run : runs_) epochs.assign(run.epoch, run.first_offset);
  return epochs;
}

}  // namespace pelton::storage
