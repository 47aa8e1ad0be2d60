// ResumePoints saves the resume points of a running log (docs/design/recovery.md#resume-points).
//
// A point is drafted when its last batch is queued, and saved once the log's recovery point has reached it. No append
// waits for that. The logs of a shard in one log directory save one point at a time, because evenly loaded logs all
// reach their points together.
//
// The log owns the object for as long as it has unsaved points. Destroying it abandons them, and leaves at most a
// temporary file or a rename that is already queued in the log's directory.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "storage/log/files/resume_point_file.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {

class ResumePoints : public ListHook<ResumePointsTag> {
 public:
  // Call when `batch`, at `position` of the last segment, has become the end of the log.
  static void take_if_due(Log::Parts& log, const proto::BatchView& batch, uint64_t position);
  // Abandons the unsaved points, and makes the next one due as if the log had none. The caller removes the file.
  static void forget(Log::Parts& log);

  explicit ResumePoints(Log::Parts& log) : log_(log) {}
  ~ResumePoints();
  ResumePoints(const ResumePoints&) = delete;
  ResumePoints& operator=(const ResumePoints&) = delete;

  // Saves the newest point that has become durable. Call it after a sync, and when the log may change again.
  void save_durable();
  // Drops the points beyond the log's next offset.
  void roll_back();

 private:
  enum class Step : uint8_t { kWrite, kSyncFiles, kRename, kSyncDirectory };

  static void start_first(DirectorySync& within);
  [[nodiscard]] bool may_save() const;
  void drop_superseded();
  void start_step();
  void end_step(Status outcome);
  void leave_queue();

  Log::Parts& log_;
  std::vector<std::shared_ptr<PointDraft>> drafts_;  // Their offsets ascend.
  DirectorySync* queued_in_ = nullptr;
  // These describe the save in progress.
  std::shared_ptr<PointDraft> saving_;
  std::shared_ptr<const std::string> directory_;
  Step step_ = Step::kWrite;
  SyncWaiter waiter_;
};

}  // namespace pelton::storage
