#include "storage/dir/disk_probe.h"

#include <array>
#include <cerrno>
#include <cstdint>
#include <tuple>

#include "storage/file/open_file.h"
#include "storage/format/meta_properties.h"
#include "storage/format/own_files.h"

namespace pelton::storage {
namespace {

using ProbeBlock = std::array<uint8_t, 512>;

bool shows_failed_disk(const Status& outcome) {
  return !outcome && (outcome.error().code == EIO || outcome.error().code == EROFS);
}

// The page cache would hide a device that is gone.
Status probe_read(FileSystem& files, const std::string& path) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file) return std::unexpected(file.error());
  ProbeBlock block{};
  const Result<size_t> got = files.pread_uncached(file->fd(), block, 0);
  return got ? Status() : std::unexpected(got.error());
}

Status probe_write(FileSystem& files, const std::string& path) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kCreate);
  if (!file) return std::unexpected(file.error());
  ProbeBlock block{};
  const iovec piece{block.data(), block.size()};
  Status wrote = files.pwritev(file->fd(), &piece, 1, 0);
  if (wrote) wrote = files.sync(file->fd());
  std::ignore = files.unlink(path);
  return wrote;
}

}  // namespace

bool has_disk_failed(FileSystem& files, const std::string& log_directory) {
  return shows_failed_disk(probe_read(files, log_directory + "/" + kMetaPropertiesFile)) &&
         shows_failed_disk(probe_write(files, log_directory + "/" + kProbePrefix + ".tmp"));
}

}  // namespace pelton::storage
