// GapFill turns the batches of another replica into segment files for the offsets that a log lacks (Log::gap_from).
//
// The files have temporary names until commit(). The running log does not see them, so it has to be loaded again
// afterwards, which also builds their indexes.
//
// All methods block. One worker thread at a time may use the object.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/bytes.h"
#include "reactor/core/file_system.h"
#include "storage/log/log.h"

namespace pelton::storage {

class GapFill {
 public:
  GapFill(std::string directory, uint64_t segment_bytes, std::vector<OffsetRange> gap_markers)
      : directory_(std::move(directory)), segment_bytes_(segment_bytes), gap_markers_(std::move(gap_markers)) {}

  // Appends valid batches with ascending offsets that belong into the gap that begins at `gap_begin`. A batch that does
  // not continue the previous one starts a new segment, so that a load still finds the offsets that remain missing.
  Status write(FileSystem& files, Bytes batches, int64_t gap_begin);
  // Syncs the files and gives them their names. After an error, some of them may have their names.
  Status commit(FileSystem& files);

 private:
  struct File {
    int64_t base_offset = 0;
    int64_t next_offset = 0;
    int64_t gap_begin = 0;
    uint64_t size = 0;
  };

  [[nodiscard]] std::string path(int64_t base_offset, const char* suffix) const;
  Status append(FileSystem& files, Bytes batches);
  Status remove_markers(FileSystem& files) const;
  Status put_in_place(FileSystem& files, const File& file) const;

  std::string directory_;
  uint64_t segment_bytes_;
  std::vector<OffsetRange> gap_markers_;
  std::vector<File> files_;
};

}  // namespace pelton::storage
