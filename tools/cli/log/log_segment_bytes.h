// Reads a segment file through a small window, optionally with changes that exist only in memory. This lets the log
// commands check what a journal replay or a repair would produce before anything is written.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proto/records/batch.h"
#include "reactor/core/file_system.h"
#include "storage/file/open_file.h"

namespace pelton::cli::logs {

// The error is a sentence for the user.
template <class T = void>
using Outcome = Result<T, std::string>;

FileSystem& files();
std::unexpected<std::string> file_error(const std::string& path, SysError error);
// Names the current work. While files are being read, the name is printed to standard error every few seconds.
void set_activity(std::string activity);

// Replaces the bytes from `begin` up to `end`, which may be a range of another length.
struct Edit {
  uint64_t begin = 0;
  uint64_t end = 0;
  std::vector<uint8_t> bytes;
};

class SegmentBytes {
 public:
  static constexpr size_t kWindowBytes = size_t{1} << 20;

  // An empty path stands for an empty file.
  static Outcome<SegmentBytes> open(const std::string& path);

  // The edits must ascend without overlapping. Zeros fill the space between the end and an edit that begins after it.
  void apply(const std::vector<Edit>& edits);

  [[nodiscard]] uint64_t size() const { return size_; }
  // Returns `length` bytes, which are valid until the next read. It returns none if the range passes the end.
  Bytes read(uint64_t position, size_t length);
  // Returns the unchecked header at `position`, if enough bytes are left for one.
  std::optional<proto::BatchView> header(uint64_t position);
  // Calls visit(Bytes) for consecutive parts of a range.
  template <class Visit>
  void for_each_part(uint64_t begin, uint64_t end, Visit visit) {
    for (; begin < end && status_; begin += kWindowBytes) {
      visit(read(begin, end - begin < kWindowBytes ? end - begin : kWindowBytes));
    }
  }
  // After a read error every read returns no bytes, so check this before you trust a result.
  [[nodiscard]] const Outcome<>& status() const { return status_; }

 private:
  struct Piece {
    enum class Source { kFile, kMemory, kZeros };
    uint64_t position = 0;
    uint64_t length = 0;
    Source source = Source::kFile;
    uint64_t source_position = 0;
  };

  SegmentBytes() = default;
  [[nodiscard]] std::vector<Piece>::const_iterator piece_at(uint64_t position) const;
  void fill_window(uint64_t position, size_t length);

  std::string path_;
  std::optional<storage::OpenFile> file_;
  std::vector<Piece> pieces_;
  std::vector<uint8_t> memory_;
  uint64_t size_ = 0;
  std::vector<uint8_t> window_;
  uint64_t window_position_ = 0;
  Outcome<> status_;
};

}  // namespace pelton::cli::logs
