// ChunkLayout lists the places at which a remote segment can be cut. A piece lies between two such places, and a chunk
// is a run of pieces, so each download can have the size that suits its reader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "broker/replica/remote_cache/chunk_file.h"
#include "reactor/base/bytes.h"
#include "storage/remote/remote_segment.h"

namespace pelton::broker {

class ChunkLayout {
 public:
  // Cuts the segment at entries of its offset index, into pieces of at least `piece_bytes`, except for the last one.
  // An empty index gives one piece. Returns false if the index is damaged.
  bool parse(const storage::RemoteSegment& segment, Bytes offset_index, uint32_t piece_bytes);

  [[nodiscard]] uint32_t pieces() const { return static_cast<uint32_t>(cuts_.size() + 1); }
  [[nodiscard]] size_t memory_bytes() const { return cuts_.capacity() * sizeof(Cut); }
  // Returns the first piece that may hold the offset or a later one, or pieces() if there is none.
  [[nodiscard]] uint32_t piece_of(int64_t offset) const;
  // Returns the end of the longest run from `first` that has at most that size. A run has at least one piece.
  [[nodiscard]] uint32_t end_of_run(uint32_t first, uint64_t max_bytes) const;
  [[nodiscard]] ChunkBounds bounds(uint32_t first, uint32_t end) const;
  // The pieces before `end` hold no offset from this one on. An offset index gives only an upper bound, which the first
  // read of a chunk corrects.
  [[nodiscard]] int64_t end_offset(uint32_t end) const;
  void correct_end_offset(uint32_t end, int64_t offset);

 private:
  // The offsets are relative to the start of the segment.
  struct Cut {
    uint32_t position = 0;
    int32_t indexed_offset = 0;
    int32_t end_offset = 0;
  };

  [[nodiscard]] uint32_t position_of(uint32_t piece) const;

  std::vector<Cut> cuts_;
  uint32_t size_bytes_ = 0;
  int64_t start_offset_ = 0;
  int64_t last_offset_ = 0;
  int64_t end_offset_ = 0;  // It is the result of end_offset() for the last piece.
};

}  // namespace pelton::broker
