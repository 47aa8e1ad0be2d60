// SegmentSplice writes a new segment, with its indexes, from the intact batches of an old one and from fetched batches.
//
// The fetched batches are collected in a file first, so that a segment is copied only if that repairs something. All
// files have temporary names, which a load deletes. Every method blocks, and one thread at a time may use the object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "storage/compaction/cleaned_segment.h"
#include "storage/log/repair/lost_markers.h"
#include "storage/segment/damage_survey.h"

namespace pelton::storage {

class SegmentSplice {
 public:
  struct Piece {
    // The bytes of a kSetAside piece go to a *.cut file instead of the new segment.
    enum class Kind : uint8_t { kIntact, kFetched, kDamaged, kSetAside };
    Kind kind = Kind::kIntact;
    uint64_t begin = 0;  // These are positions in the old segment, or among the fetched bytes.
    uint64_t end = 0;
    std::vector<uint8_t> corrected_front;  // If it is set, the piece is one batch.
  };
  // Describes the batches that the log could not read before.
  struct Restored {
    bool skipped_by_load = false;
    bool needs_replay = false;                // They have transactions, or too many producers to list.
    std::map<int64_t, int64_t> last_offsets;  // The key is the id of a producer that has not expired.
  };

  SegmentSplice(std::shared_ptr<const std::string> directory, int32_t index_interval_bytes, int64_t expired_before_ms);

  Status store_fetched(FileSystem& files, uint64_t position, Bytes batches) const;
  void set_contents(int64_t base_offset, std::deque<Piece> pieces);
  // These batches take the place of their offsets in the placeholders among the fetched batches.
  void set_markers(MarkerBatches markers) { markers_ = std::move(markers); }
  // Writes about `max_bytes` more, and syncs the files after the last piece. EBADMSG means that there is new damage.
  Status step(FileSystem& files, uint64_t max_bytes);
  void remove_files(FileSystem& files);

  [[nodiscard]] bool done() const { return done_; }
  [[nodiscard]] uint64_t size() const { return output_->size(); }
  [[nodiscard]] uint64_t remaining_bytes() const;
  [[nodiscard]] bool sets_bytes_aside() const { return aside_bytes_ > 0; }
  [[nodiscard]] const Restored& restored() const { return restored_; }

 private:
  [[nodiscard]] std::string fetched_path() const;
  [[nodiscard]] std::string aside_path() const;
  [[nodiscard]] uint64_t written() const { return size() + aside_bytes_; }
  Status copy_some(FileSystem& files, Piece& piece, uint64_t max_size);
  Status copy_batch(SalvageWindow& bytes, Piece& piece);
  Status copy_damaged(SalvageWindow& bytes, Piece& piece);
  Status set_aside(FileSystem& files, SalvageWindow& bytes, Piece& piece);
  Status name_cut_file(FileSystem& files) const;
  Status append_with_markers(const proto::BatchView& placeholder);
  void note_restored(const proto::BatchView& batch);

  CompactionPlan plan_;
  RoundReport report_;
  int64_t expired_before_ms_;
  int64_t base_offset_ = 0;
  int64_t next_offset_ = 0;
  std::deque<Piece> pieces_;
  std::unique_ptr<CleanedSegment> output_;
  Restored restored_;
  MarkerBatches markers_;
  uint64_t aside_bytes_ = 0;
  bool done_ = false;
};

}  // namespace pelton::storage
