// Compares the files that are derived from a partition's batches with those batches, and builds them again.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "storage/format/epoch_runs.h"
#include "storage/format/transaction_index.h"
#include "tools/cli/log/log_plan.h"

namespace pelton::cli::logs {

struct IndexFaults {
  bool offsets = false;
  bool times = false;
  std::optional<std::string> transactions;  // If the transaction index is wrong, this is the right one.
};

// Follows the segments of one partition in order.
class IndexChecker {
 public:
  explicit IndexChecker(const PartitionPlan& plan) : plan_(&plan) {}

  // `bytes` must consist of valid batches.
  Outcome<IndexFaults> check(const SegmentPlan& segment, SegmentBytes& bytes);
  // Returns the leader epochs of the batches so far.
  [[nodiscard]] const storage::EpochRuns& epochs() const { return epochs_; }

 private:
  struct Producer {
    int64_t first_offset = -1;  // It is negative if no transaction is open.
    int64_t last_marker = -1;
  };

  // Returns the index entry that the batch needs, given the one that the index has for its offset.
  std::optional<storage::AbortedTransaction> follow_transaction(const proto::BatchView& batch,
                                                                const storage::AbortedTransaction* indexed);

  const PartitionPlan* plan_;
  storage::EpochRuns epochs_;
  std::map<int64_t, Producer> producers_;
  std::set<int64_t> open_;  // These are the first offsets of the open transactions.
};

// Writes the offset index and the time index of a segment file that consists of valid batches.
Outcome<> write_indexes(const PartitionPlan& plan, int64_t base_offset);

}  // namespace pelton::cli::logs
