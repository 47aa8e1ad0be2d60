// Finds the damaged spans of a segment, and reads around them. Everything here blocks, and runs on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "storage/segment/batch_scanner.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

struct SalvageOptions {
  size_t read_ahead = SegmentWindow::kWindowBytes;
  decltype(&FileSystem::pread) read = &FileSystem::pread;
  size_t max_bad_pages = SIZE_MAX;  // The window fails beyond this number.
  // A read that ends after this position requests its pages first, which keeps the kernel from reading ahead.
  uint64_t requests_after = UINT64_MAX;
  // The kernel evicts pages that were read once before any that were read twice, however old those are.
  bool reads_twice = false;
};

// A window that shows 0xff bytes in place of the pages that the disk cannot read.
class SalvageWindow final : public SegmentWindow {
 public:
  SalvageWindow(FileSystem& files, FileFd file, uint64_t size, const SalvageOptions& options = {})
      : SegmentWindow(size, options.read_ahead), files_(files), file_(file), options_(options) {}

  [[nodiscard]] uint64_t bytes_read() const { return bytes_read_; }
  // Returns whether a page of this range has failed so far.
  [[nodiscard]] bool is_unreadable(uint64_t begin, uint64_t end) const;
  // It is valid if failed() is true.
  [[nodiscard]] SysError error() const { return error_; }

 private:
  bool fill(MutableBytes into, uint64_t position) override;
  bool try_read(MutableBytes into, uint64_t position);

  FileSystem& files_;
  FileFd file_;
  SalvageOptions options_;
  uint64_t bytes_read_ = 0;
  std::set<uint64_t> bad_pages_;
  SysError error_;
};

struct DamageSurvey {
  // Scans about `max_bytes` more, and sets `done` at the end. Bytes that the file no longer has count as damage.
  Status step(FileSystem& files, uint64_t max_bytes = UINT32_MAX);
  // Does the same in an open file, up to the first valid batch that reaches `pause_at`.
  void scan(SalvageWindow& bytes, uint64_t pause_at);
  // Ends the survey, and counts the bytes after the cursor as damage.
  void give_up(SalvageWindow& bytes);

  std::string path;
  uint64_t size = 0;
  SegmentLimits limits;  // A span at the end of the file reaches `expected_end`.
  LeaderEpochs epochs;
  bool epochs_may_lag = false;  // After a crash, the newest epochs may be missing or wrong.
  int32_t epoch_before = 0;     // The batch before the segment has this epoch. It matters only after a crash.
  // This is the epoch after the segment. It is not set if `epochs` may lack those of batches that a repair has
  // restored.
  std::optional<int32_t> epoch_after;

  bool done = false;
  std::vector<DamagedSpan> spans;
  std::optional<ScanCursor> cursor;
  std::string foreign;  // The last span begins with an intact batch of this format.
};

// Returns the lowest leader epoch from `lowest` to `highest` that one flipped bit turns into `damaged`, or `lowest`.
int32_t likely_epoch(int32_t damaged, int32_t lowest, int32_t highest);

// Returns the leader epoch of the batch that holds `offset`, or 0 if there is none or it cannot be read.
int32_t stored_epoch_of(FileSystem& files, Segment& segment, int64_t offset);

// Returns whether the headers from position `from` up to `size` ascend, stay below `end_offset` and match the epochs.
Result<bool> headers_look_intact(FileSystem& files, Segment& segment, uint64_t size, int64_t end_offset,
                                 const LeaderEpochs& epochs, uint64_t from = 0);

// A HeaderReader that skips damaged spans. If `epochs` is set, it receives the leader epochs of the skipped spans.
// No span may begin before `from`.
class IntactHeaders {
 public:
  IntactHeaders(FileSystem& files, FileFd file, uint64_t end, std::span<const DamagedSpan> damage,
                LeaderEpochs* epochs = nullptr, uint64_t from = 0);

  ReadStep next();
  const HeaderReader& operator*() const { return *reader_; }
  const HeaderReader* operator->() const { return &*reader_; }

 private:
  void start_at(uint64_t position);

  FileSystem& files_;
  FileFd file_;
  uint64_t end_;
  std::span<const DamagedSpan> damage_;
  LeaderEpochs* epochs_;
  std::optional<HeaderReader> reader_;
};

}  // namespace pelton::storage
