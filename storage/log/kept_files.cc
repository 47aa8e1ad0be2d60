#include "storage/log/kept_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <tuple>
#include <vector>

#include "reactor/base/log.h"
#include "storage/file/open_file.h"

namespace pelton::storage {
namespace {

constexpr size_t kCopyBytes = size_t{1} << 20;

std::string unused_name(FileSystem& files, const std::string& stem, const char* suffix) {
  std::string name = stem + suffix;
  for (int number = 2; files.exists(name); ++number) name = fmt::format("{}.{}{}", stem, number, suffix);
  return name;
}

Status copy_and_sync(FileSystem& files, FileFd from, uint64_t begin, uint64_t end, FileFd to) {
  std::vector<uint8_t> buffer(std::min<uint64_t>(end - begin, kCopyBytes));
  for (uint64_t position = begin; position < end;) {
    Result<size_t> got = files.pread(from, buffer, position);
    if (!got) return std::unexpected(got.error());
    if (*got == 0) break;
    iovec piece{buffer.data(), *got};
    if (Status wrote = files.pwritev(to, &piece, 1, position - begin); !wrote) return wrote;
    position += *got;
  }
  return files.sync(to);
}

}  // namespace

Status keep_segment(FileSystem& files, const std::string& path) {
  return files.rename(path, unused_name(files, path, kCutSuffix));
}

Status keep_tail(FileSystem& files, Segment& segment, uint64_t position) {
  Result<FileFd> from = segment.file();
  if (!from) return std::unexpected(from.error());
  std::string name = unused_name(files, fmt::format("{}.from-{}", segment.path(kLogSuffix), position), kCutSuffix);
  Result<OpenFile> to = OpenFile::open(files, name, OpenMode::kCreateNew);
  if (!to) return std::unexpected(to.error());
  Status copied = copy_and_sync(files, *from, position, segment.size(), to->fd());
  if (copied) copied = files.sync_directory(name.substr(0, name.rfind('/')));
  if (!copied) std::ignore = files.unlink(name);
  return copied;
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
