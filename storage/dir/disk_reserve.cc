#include "storage/dir/disk_reserve.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <random>
#include <tuple>
#include <vector>

#include "storage/file/open_file.h"
#include "storage/format/own_files.h"

namespace pelton::storage {
namespace {

constexpr uint64_t kMaxReserveFileBytes = uint64_t{256} << 10;
constexpr uint64_t kMinReserveFileBytes = uint64_t{4} << 10;
// The buffer is small because the allocator keeps it resident.
constexpr uint64_t kReserveWriteBytes = uint64_t{16} << 10;
// The reserve takes at most 1/32 of a small file system.
constexpr uint64_t kReserveShare = 32;
constexpr int kProbeFiles = 6;

// These names do not end in "-<number>", so no partition directory can have them.
std::string reserve_path(const std::string& directory, int number) {
  return fmt::format("{}/{}{:02}", directory, kReservePrefix, number);
}

std::string probe_path(const std::string& directory, int number) {
  return fmt::format("{}/{}probe{}", directory, kReservePrefix, number);
}

uint64_t reserve_file_bytes(const Result<FileSystemSpace>& space) {
  if (!space || space->total_bytes == 0) return kMaxReserveFileBytes;
  const uint64_t share = space->total_bytes / kReserveShare / kReserveFiles;
  return std::clamp(share / kMinReserveFileBytes * kMinReserveFileBytes, kMinReserveFileBytes, kMaxReserveFileBytes);
}

// The bytes are pseudo-random, because a file system that compresses or deduplicates would not store zeros.
Status extend_file(FileSystem& files, const std::string& path, uint64_t bytes) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kCreate);
  if (!file) return std::unexpected(file.error());
  const Result<uint64_t> size = files.size(file->fd());
  if (!size) return std::unexpected(size.error());
  if (*size >= bytes) return {};
  std::mt19937_64 random(std::hash<std::string>{}(path) + *size);
  std::vector<uint64_t> noise(kReserveWriteBytes / sizeof(uint64_t));
  for (uint64_t position = *size; position < bytes; position += kReserveWriteBytes) {
    std::ranges::generate(noise, std::ref(random));
    const iovec piece{noise.data(), std::min(bytes - position, kReserveWriteBytes)};
    if (Status wrote = files.pwritev(file->fd(), &piece, 1, position); !wrote) return wrote;
  }
  return {};
}

}  // namespace

bool is_out_of_space(SysError error) { return error.code == ENOSPC || error.code == EDQUOT; }

Status fill_reserve(FileSystem& files, const std::string& directory, int count) {
  const uint64_t bytes = reserve_file_bytes(files.space(directory));
  for (int number = 0; number < count; ++number) {
    if (Status extended = extend_file(files, reserve_path(directory, number), bytes); !extended) return extended;
  }
  return {};
}

void release_reserve(FileSystem& files, const std::string& directory, int keep) {
  for (int number = kReserveFiles - 1; number >= keep; --number)
    std::ignore = files.unlink(reserve_path(directory, number));
}

int count_reserve(FileSystem& files, const std::string& directory) {
  int count = 0;
  while (count < kReserveFiles && files.exists(reserve_path(directory, count))) ++count;
  return count;
}

bool is_disk_full(FileSystem& files, const std::string& directory) {
  // A disk that looks nearly full must show that it has room for the checkpoints of many partitions too.
  const Result<FileSystemSpace> space = files.space(directory);
  const uint64_t large = reserve_file_bytes(space);
  const uint64_t bytes = space && space->usable_bytes < kReserveFiles * large ? large : kMinReserveFileBytes;
  Status wrote;
  for (int number = 0; number < kProbeFiles && wrote; ++number) {
    wrote = extend_file(files, probe_path(directory, number), bytes);
  }
  for (int number = 0; number < kProbeFiles; ++number) std::ignore = files.unlink(probe_path(directory, number));
  return !wrote && is_out_of_space(wrote.error());
}

}  // namespace pelton::storage
