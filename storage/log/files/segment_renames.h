// SegmentRenames is one step of retention or compaction that renames segment files, or writes rebuilt indexes, on a
// worker thread.
//
// A log has at most one such step (Log::Parts::renames). The call that starts it returns at once, and a later call of
// the same kind collects the result and updates the log. Until then, readers find each file under its old or its new
// name, and no other step may change the list of closed segments.
//
// The log's shard owns the object. If the log is destroyed, renames that have been queued still run.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "reactor/core/file_system.h"
#include "storage/log/core/log.h"
#include "storage/log/core/shard_storage.h"

namespace pelton::storage {

class Segment;

enum class DeletionReason : uint8_t { kTime, kSize, kLogStart, kFileRemoved, kLocalTime, kLocalSize };

// The worker changes the directory through this object, which records the changes for the shard.
struct NameChanges {
  Status rename(const std::string& from, const std::string& to);
  Status unlink(const std::string& path);

  FileSystem* files = nullptr;
  std::vector<std::pair<std::string, std::string>> done;  // The second name is empty for an unlinked file.
  std::vector<std::string> doomed;                        // These files are to be unlinked later.
  size_t progress = 0;                                    // Counts the segments or files that are finished.
};

class SegmentRenames {
 public:
  enum class Purpose : uint8_t { kRetention, kRewrite, kSwap, kIndexes, kRepair };
  // It runs on the worker, so it must own everything that it uses.
  using Work = std::move_only_function<Status(NameChanges& changes)>;

  SegmentRenames(ShardStorage& storage, std::string directory, Purpose purpose);
  ~SegmentRenames();
  SegmentRenames(const SegmentRenames&) = delete;
  SegmentRenames& operator=(const SegmentRenames&) = delete;

  // Calls LookupFiles::follow_rename, with effect until this object is destroyed.
  void follow(const std::string& path, std::string from, std::string to);
  // `then` runs on the shard when the work has finished, unless this object has been destroyed.
  void start(Work work, std::move_only_function<void()> then = nullptr);
  bool finished(Purpose purpose) const { return finished_ && purpose == purpose_; }

  // These two are valid when the step has finished.
  Status outcome() const { return outcome_; }
  NameChanges& changes() { return *changes_; }

  // Keeps a segment that has left the log, in case the rename of its replacement fails.
  void keep(std::unique_ptr<Segment> segment);
  std::unique_ptr<Segment> take_kept();

  // With Purpose::kRetention, it has an entry for each segment that is to be deleted.
  std::vector<DeletionReason> deletion_reasons;
  bool keeps_log_start = false;

 private:
  void on_done(Status outcome);

  ShardStorage& storage_;
  std::string directory_;
  Purpose purpose_;
  bool finished_ = false;
  Status outcome_;
  std::shared_ptr<NameChanges> changes_ = std::make_shared<NameChanges>();
  std::vector<std::string> followed_;
  std::unique_ptr<Segment> kept_;
};

// These two begin and end Activity::kRenames. The second returns the step, or null if there was none.
void begin_renames(Log::Parts& log, SegmentRenames::Purpose purpose);
std::shared_ptr<SegmentRenames> end_renames(Log::Parts& log);

}  // namespace pelton::storage
