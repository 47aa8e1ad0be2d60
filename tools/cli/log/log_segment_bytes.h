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
#include "storage/segment/segment_window.h"

namespace pelton::cli::logs {

// The error is a sentence for the user.
template <class T = void>
using Outcome = Result<T, std::string>;

FileSystem& files();
std::unexpected<std::string> file_error(const std::string& path, SysError error);
// Names the current work. While files are being read, the name is printed to standard error every few seconds.
void set_activity(std::string activity);

using storage::Edit;

class SegmentBytes final : public storage::SegmentWindow {
 public:
  // An empty path stands for an empty file.
  static Outcome<SegmentBytes> open(const std::string& path);

  // The edits must ascend without overlapping. Zeros fill the space between the end and an edit that begins after it.
  void apply(const std::vector<Edit>& edits);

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

  SegmentBytes() : SegmentWindow(0, kWindowBytes) {}
  [[nodiscard]] std::vector<Piece>::const_iterator piece_at(uint64_t position) const;
  bool fill(MutableBytes into, uint64_t position) override;

  std::string path_;
  std::optional<storage::OpenFile> file_;
  std::vector<Piece> pieces_;
  std::vector<uint8_t> memory_;
  Outcome<> status_;
};

}  // namespace pelton::cli::logs
