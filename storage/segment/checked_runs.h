// CheckedRuns records which bytes of a segment may go to a client as they are (storage/log/read/read_check.h).
//
// A run consists of whole batches that this process has appended or checked, or else of damaged bytes. An intact run
// counts only while it stays in the page cache, because the disk may return other bytes later.
//
// The segment owns the object. The runs ascend and do not overlap, and adjacent intact ones are merged.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "storage/segment/batch_scanner.h"

namespace pelton::storage {

class CheckedRuns {
 public:
  // Bytes count as cached for this long after their append or check. Damage counts for at least as long.
  static constexpr uint64_t kFreshNs = 100'000'000;
  static constexpr size_t kMaxRuns = 64;

  struct Run {
    // Returns whether the run takes in all further appends.
    [[nodiscard]] bool is_open() const { return end.position == UINT64_MAX; }
    [[nodiscard]] bool is_fresh(uint64_t position, uint64_t now_ns) const {
      return position >= fresh_from && position < fresh_to.position && now_ns < fresh_until_ns;
    }

    ScanCursor begin;
    ScanCursor end;
    int error = 0;  // It is EBADMSG for damaged bytes, and EIO for unreadable ones.
    uint64_t fresh_from = 0;
    ScanCursor fresh_to;
    uint64_t fresh_until_ns = 0;
  };

  // Returns the last run that begins at or before `offset`, or null. Any change invalidates the pointer.
  [[nodiscard]] const Run* floor(int64_t offset) const;
  // Returns the run after `run`, or the first one if that is null.
  [[nodiscard]] const Run* after(const Run* run) const;

  // The batch at `next` is being appended.
  void note_append(const ScanCursor& next, uint64_t now_ns);
  // The result of a check replaces what was known about its bytes.
  void add(Run run, uint64_t now_ns, uint64_t fresh_ns = kFreshNs);
  // Drops the intact runs, because pages have been evicted. It keeps the appends after `file_end`.
  void forget(const ScanCursor& file_end);

 private:
  std::vector<Run> runs_;
};

}  // namespace pelton::storage
