// LogVerification checks the batches of a running log in steps, from an offset up to the log's end at the first step.
//
// A step is plan() on the log's shard, run() on a worker thread, and finish() on the shard again. The object keeps no
// reference to the log and no descriptor, so the log may change or end at any time. If the segment has been replaced,
// truncated or moved meanwhile, finish() drops the result and the next step repeats the work.
//
// Reads have 128 KiB, or the size of a larger batch, so a journal write does not wait long behind one.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "reactor/core/file_system.h"
#include "storage/format/leader_epochs.h"
#include "storage/log/core/log.h"
#include "storage/segment/batch_scanner.h"

namespace pelton::storage {

class Segment;

class LogVerification {
 public:
  // A step ends with the first valid batch that reaches this far.
  static constexpr uint64_t kStepBytes = uint64_t{512} << 10;

  // With kDisk, only the pages of the active segment that are cached already come from the page cache.
  enum class Source : uint8_t { kDisk, kPageCache };
  enum class Plan : uint8_t { kRun, kWait, kDone };

  LogVerification(int64_t offset, Source source) : offset_(offset), source_(source) {}

  // kWait means that the log is not open yet or that its files are changing. The call does no I/O.
  Plan plan(const Log& log);
  void run(FileSystem& files);
  // Returns the offsets of damaged or unreadable batches. An error means that the segment could not be opened, and has
  // been skipped. A log without replicas forgets its findings in batches that the disk has now delivered intact.
  Result<std::vector<OffsetRange>> finish(Log& log);

  // Returns the first offset that has not been checked.
  [[nodiscard]] int64_t offset() const { return offset_; }
  // These two describe the last step.
  [[nodiscard]] uint64_t bytes_read() const { return bytes_read_; }
  [[nodiscard]] const std::string& path() const { return target_.path; }
  // Returns the unchecked rest of that step's segment.
  [[nodiscard]] uint64_t bytes_left() const { return cursor_ ? target_.size - cursor_->position : 0; }

 private:
  struct Target {
    std::shared_ptr<const std::string> directory;  // Each load and each move of a log creates a new object.
    const Segment* segment = nullptr;              // It is only compared.
    uint32_t truncations = 0;
    bool closed = false;
    OffsetRange offsets;
    uint64_t size = 0;
    std::string path;
    std::string index_path;
    LeaderEpochs epochs;
  };

  [[nodiscard]] bool is_current(const Log::Parts& log) const;
  [[nodiscard]] std::optional<ScanCursor> seek(FileSystem& files, SegmentWindow& bytes) const;

  int64_t offset_;
  Source source_;
  int64_t end_ = INT64_MAX;
  int waits_ = 0;  // These have happened in a row.
  Target target_;
  std::optional<ScanCursor> cursor_;  // It is set while the target has further batches.
  Status opened_;
  std::vector<OffsetRange> findings_;
  uint64_t bytes_read_ = 0;
};

}  // namespace pelton::storage
