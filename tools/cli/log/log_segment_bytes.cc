#include "tools/cli/log/log_segment_bytes.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "reactor/linux/posix_files.h"
#include "storage/format/checkpoint.h"
#include "tools/cli/base/terminal.h"

namespace pelton::cli::logs {
namespace {

struct Progress {
  static constexpr std::chrono::seconds kInterval{2};

  static Progress& of_process() {
    static Progress progress;
    return progress;
  }

  void advance(uint64_t bytes) {
    bytes_read += bytes;
    const auto now = std::chrono::steady_clock::now();
    if (activity.empty() || now < reported + kInterval) return;
    reported = now;
    report(fmt::format("{}; {} MiB read so far", activity, bytes_read >> 20));
  }

  std::string activity;
  uint64_t bytes_read = 0;
  std::chrono::steady_clock::time_point reported = std::chrono::steady_clock::now();
};

}  // namespace

FileSystem& files() {
  static PosixFiles posix;
  return posix;
}

std::unexpected<std::string> file_error(const std::string& path, SysError error) {
  return std::unexpected(storage::sentence(path, error));
}

void set_activity(std::string activity) {
  Progress::of_process().activity = std::move(activity);
  Progress::of_process().advance(0);
}

Outcome<SegmentBytes> SegmentBytes::open(const std::string& path) {
  SegmentBytes bytes;
  if (path.empty()) return bytes;
  Result<storage::OpenFile> file = storage::OpenFile::open(files(), path, OpenMode::kRead);
  if (!file) return file_error(path, file.error());
  const Result<uint64_t> size = files().size(file->fd());
  if (!size) return file_error(path, size.error());
  bytes.path_ = path;
  bytes.file_.emplace(std::move(*file));
  bytes.reset(*size);
  if (*size > 0) bytes.pieces_.push_back({.length = *size});
  return bytes;
}

std::vector<SegmentBytes::Piece>::const_iterator SegmentBytes::piece_at(uint64_t position) const {
  return std::ranges::upper_bound(pieces_, position, {}, &Piece::position) - 1;
}

void SegmentBytes::apply(const std::vector<Edit>& edits) {
  std::vector<Piece> result;
  uint64_t result_size = 0;
  const auto append = [&](uint64_t length, Piece::Source source, uint64_t source_position) {
    if (length > 0) result.push_back({result_size, length, source, source_position});
    result_size += length;
  };
  const auto keep = [&](uint64_t begin, uint64_t end) {
    while (begin < std::min(end, size())) {
      const Piece& piece = *piece_at(begin);
      const uint64_t length = std::min(end, piece.position + piece.length) - begin;
      append(length, piece.source, piece.source_position + (begin - piece.position));
      begin += length;
    }
    if (begin < end) append(end - begin, Piece::Source::kZeros, 0);
  };
  uint64_t done = 0;
  for (const Edit& edit : edits) {
    keep(done, edit.begin);
    append(edit.bytes.size(), Piece::Source::kMemory, memory_.size());
    memory_.insert(memory_.end(), edit.bytes.begin(), edit.bytes.end());
    done = edit.end;
  }
  keep(done, size());
  pieces_ = std::move(result);
  reset(result_size);
}

bool SegmentBytes::fill(MutableBytes into, uint64_t position) {
  MutableBytes rest = into;
  for (auto piece = piece_at(position); !rest.empty() && status_; ++piece) {
    const uint64_t skipped = position - piece->position;
    const MutableBytes part = rest.first(std::min<uint64_t>(rest.size(), piece->length - skipped));
    if (piece->source == Piece::Source::kZeros) {
      std::ranges::fill(part, 0);
    } else if (piece->source == Piece::Source::kMemory) {
      std::ranges::copy(Bytes(memory_).subspan(piece->source_position + skipped, part.size()), part.begin());
    } else if (const Result<size_t> got = files().pread(file_->fd(), part, piece->source_position + skipped); !got) {
      status_ = file_error(path_, got.error());
    } else if (*got < part.size()) {
      status_ = std::unexpected(path_ + ": the file shrank while it was being read");
    }
    position += part.size();
    rest = rest.subspan(part.size());
  }
  Progress::of_process().advance(into.size());
  return status_.has_value();
}

}  // namespace pelton::cli::logs
