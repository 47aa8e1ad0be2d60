#include "storage/segment/kept_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <tuple>
#include <vector>

#include "reactor/base/log.h"
#include "storage/file/open_file.h"
#include "storage/format/own_files.h"

namespace pelton::storage {
namespace {

constexpr size_t kCopyBytes = size_t{1} << 20;
constexpr uint64_t kMaxTruncatedBytes = uint64_t{256} << 20;
constexpr size_t kMaxTruncatedFiles = 4;

std::string unused_name(FileSystem& files, const std::string& stem, const char* suffix) {
  std::string name = stem + suffix;
  for (int number = 2; files.exists(name); ++number) name = fmt::format("{}.{}{}", stem, number, suffix);
  return name;
}

// Returns the number of bytes that the tails have, of which it copies the first kMaxTruncatedBytes.
Result<uint64_t> copy_tails(FileSystem& files, std::span<const SegmentTail> tails, const std::string& name) {
  Result<OpenFile> to = OpenFile::open(files, name, OpenMode::kCreateNew);
  if (!to) return std::unexpected(to.error());
  uint64_t total = 0;
  for (const SegmentTail& tail : tails) {
    Result<OpenFile> from = OpenFile::open(files, tail.path, OpenMode::kRead);
    Result<uint64_t> size = from ? files.size(from->fd()) : std::unexpected(from.error());
    if (!size) return std::unexpected(size.error());
    uint64_t bytes = *size - std::min(*size, tail.position);
    uint64_t end = tail.position + std::min(bytes, kMaxTruncatedBytes - std::min(total, kMaxTruncatedBytes));
    if (Status copied = copy_range(files, from->fd(), tail.position, end, to->fd(), total); !copied) {
      return std::unexpected(copied.error());
    }
    total += bytes;
  }
  return total;
}

// The mark in a name is followed by the time of the truncation.
void remove_oldest_truncated(FileSystem& files, const std::string& directory, std::string_view mark) {
  std::vector<DirectoryEntry> kept = files.list(directory).value_or(std::vector<DirectoryEntry>());
  std::erase_if(kept, [&](const DirectoryEntry& entry) { return !entry.name.contains(mark); });
  std::ranges::sort(kept, {}, [&](const DirectoryEntry& entry) { return entry.name.substr(entry.name.find(mark)); });
  for (size_t i = 0; i + kMaxTruncatedFiles <= kept.size(); ++i) {
    std::ignore = files.unlink(directory + "/" + kept[i].name);
  }
}

}  // namespace

Status copy_range(FileSystem& files, FileFd from, uint64_t begin, uint64_t end, FileFd to, uint64_t at) {
  std::vector<uint8_t> buffer(std::min<uint64_t>(end - begin, kCopyBytes));
  for (uint64_t position = begin; position < end;) {
    Result<size_t> got =
        files.pread(from, MutableBytes(buffer).first(std::min<uint64_t>(end - position, buffer.size())), position);
    if (!got) return std::unexpected(got.error());
    if (*got == 0) break;
    iovec piece{buffer.data(), *got};
    if (Status wrote = files.pwritev(to, &piece, 1, at + position - begin); !wrote) return wrote;
    position += *got;
  }
  return {};
}

Status keep_segment(FileSystem& files, const std::string& path) {
  return files.rename(path, unused_name(files, path, kCutSuffix));
}

Status keep_copy(FileSystem& files, const std::string& path) {
  const std::string name = path + ".copy" + kCutSuffix;
  const std::string temporary = name + ".tmp";
  if (files.exists(name)) return {};
  const Result<OpenFile> from = OpenFile::open(files, path, OpenMode::kRead);
  const Result<uint64_t> size = from ? files.size(from->fd()) : std::unexpected(from.error());
  if (!size) return std::unexpected(size.error());
  const Result<OpenFile> to = OpenFile::open(files, temporary, OpenMode::kCreateNew);
  Status done = to ? copy_range(files, from->fd(), 0, *size, to->fd(), 0) : std::unexpected(to.error());
  if (done) done = files.sync(to->fd());
  if (done) done = files.rename(temporary, name);
  if (!done) std::ignore = files.unlink(temporary);
  return done ? files.sync_directory(name.substr(0, name.rfind('/'))) : done;
}

Status keep_tail(FileSystem& files, Segment& segment, uint64_t position) {
  Result<FileFd> from = segment.file();
  if (!from) return std::unexpected(from.error());
  std::string name = unused_name(files, fmt::format("{}.from-{}", segment.path(kLogSuffix), position), kCutSuffix);
  Result<OpenFile> to = OpenFile::open(files, name, OpenMode::kCreateNew);
  if (!to) return std::unexpected(to.error());
  Status copied = copy_range(files, *from, position, segment.size(), to->fd(), 0);
  if (copied) copied = files.sync(to->fd());
  if (copied) copied = files.sync_directory(name.substr(0, name.rfind('/')));
  if (!copied) std::ignore = files.unlink(name);
  return copied;
}

std::string keep_truncated(FileSystem& files, const std::string& stem, std::span<const SegmentTail> removed,
                           bool committed, int64_t now_ms) {
  std::string directory = stem.substr(0, stem.rfind('/'));
  std::string_view mark = committed ? ".committed-" : ".unconfirmed-";
  remove_oldest_truncated(files, directory, mark);
  std::string name = unused_name(files, fmt::format("{}{}{:013}", stem, mark, now_ms), kCutSuffix);
  Result<uint64_t> total = copy_tails(files, removed, name);
  if (!total || *total == 0) std::ignore = files.unlink(name);
  if (!total) {
    log_warn("Cannot keep the truncated records of {}: {}", directory, to_string(total.error()));
  } else if (*total > 0) {
    log_info("Kept {} of {} truncated bytes in {}, which 'pelton-cli log dump' can read",
             std::min(*total, kMaxTruncatedBytes), *total, name);
    return name;
  }
  return {};
}

Status keep_newer(FileSystem& files, const std::string& path) {
  std::string name = unused_name(files, path, kUnknownVersionSuffix);
  Status renamed = files.rename(path, name);
  if (renamed) log_warn("{} has an unknown version; kept it as {} and used the batches instead", path, name);
  return renamed;
}

Status keep_if_newer(FileSystem& files, const std::string& path, int16_t known_version) {
  Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file) return file.error().code == ENOENT ? Status() : std::unexpected(file.error());
  std::array<uint8_t, sizeof(int16_t)> front{};
  if (Result<size_t> got = files.pread(file->fd(), front, 0); !got) return std::unexpected(got.error());
  int ahead = load_be<int16_t>(front.data()) - known_version;
  return ahead > 0 && ahead <= kMaxVersionsAhead ? keep_newer(files, path) : Status();
}

}  // namespace pelton::storage
