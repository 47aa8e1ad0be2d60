// LogCutter is the blocking part of a truncation (log_truncation.h). It works on the files of a log that is completely
// synced and that its shard leaves alone meanwhile.
//
// At every moment, the files that survive a power loss hold a prefix of the old log that reaches at least the new end.
// A shortened file is never appended to again, so a pinned slice can fall short but never shows other records.
//
// The steps follow the end of all writes and renames. The first finishes an interrupted merge, which a startup would
// otherwise finish over the cut. The second durably lowers the durable mark and the checkpoints, because a log that
// ends below them does not open. The third removes later indexes, snapshots and resume points, so that no stale one
// survives, and then the later segments from the newest on, each with a sync. The fourth shortens and syncs the last
// segment, and creates a new one. The fifth rebuilds and syncs the shortened segment's indexes and the producer state
// from its batch headers, starting at the resume point if one is left in that segment.
//
// The object refers to no log, so the log may be destroyed while a worker thread uses it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/format/durable_marks.h"
#include "storage/log/recovery/loaded_log.h"
#include "storage/log/truncation/log_truncation.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {

class LogCutter {
 public:
  LogCutter(Log::Parts& log, const CutRequest& request);

  // Finishes an interrupted merge and finds the last batch that stays. limits() is valid afterwards.
  Status plan();
  [[nodiscard]] const CheckpointLimits& limits() const { return limits_; }
  // Lowers the durable mark and the checkpoints, which the caller has to sync next. After a transient error of this
  // call or of advance(), the cut starts here again.
  Status begin(const std::optional<DurableMarks::SlotWrite>& mark);
  // Syncs unsynced(), and then makes the next changes that have to be durable before any further one.
  Status advance();
  // The caller may remove the paths that it has made durable between two calls.
  std::vector<SyncPath>& unsynced() { return unsynced_; }
  [[nodiscard]] bool done() const { return step_ == Step::kDone && unsynced_.empty(); }

  // These two are valid when done() is true.
  LoadedLog& result() { return result_; }
  std::vector<std::string>& leftovers() { return leftovers_; }

 private:
  enum class Step : uint8_t { kRemoveIndexes, kCutSegments, kWriteEpochs, kRebuild, kDone };

  [[nodiscard]] std::string path(int64_t base_offset, const char* suffix) const;
  Status sync_changes();
  Status take_step();
  Status remove_later_indexes();
  Status remove_newest_segment();
  Status shorten_last_segment();
  Status write_epochs();
  Status rebuild();

  Io& io_;
  FileSystem& files_;
  LogHome& home_;
  std::string directory_;
  Uuid topic_id_;
  LogConfig config_;
  std::shared_ptr<ProducerBudget> producer_budget_;
  int64_t idle_offset_;
  LeaderEpochs epochs_;
  int32_t last_epoch_;  // No batch that remains can have a later leader epoch, unless this is -1.
  int64_t log_start_offset_;
  int64_t log_end_offset_;
  int64_t offset_;
  bool restart_;
  KeepCut keep_;
  std::shared_ptr<const RemotePrefix> prefix_;
  bool tiered_;
  bool has_damage_;  // Only a walk from the start of a segment finds its damage again.

  // It is unset if no batch stays, and has position 0 if only batches in the object store stay.
  std::optional<LogPosition> kept_end_;
  std::vector<SegmentTail> removed_;
  // No local batch can replace this snapshot of the remote records, so it is removed after the segments.
  std::string prefix_snapshot_;
  CheckpointLimits limits_;
  Step step_ = Step::kRemoveIndexes;
  std::vector<int64_t> later_segments_;  // These base offsets ascend.
  std::vector<SyncPath> unsynced_;
  std::string copy_;  // This file keeps the truncated records.
  LoadedLog result_;
  std::vector<std::string> leftovers_;
};

}  // namespace pelton::storage
