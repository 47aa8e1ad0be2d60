// PosixFiles: FileSystem over system calls, shared by the io_uring and epoll backends.
//
// Owner shard: none; it holds no state, so any thread may use its own or a shared one.
// Invariant: every descriptor it opens is close-on-exec; EINTR never reaches the caller.
#pragma once

#include <string>
#include <vector>

#include "reactor/core/file_system.h"

namespace pelton {

class PosixFiles final : public FileSystem {
 public:
  Result<FileFd> open(const std::string& path, OpenMode mode) override;
  void close(FileFd fd) override;
  Result<size_t> pread(FileFd fd, MutableBytes into, uint64_t position) override;
  Result<size_t> pread_once(FileFd fd, MutableBytes into, uint64_t position) override;
  Result<size_t> pread_uncached(FileFd fd, MutableBytes into, uint64_t position) override;
  uint64_t cached_prefix(FileFd fd, uint64_t position, uint64_t length) override;
  Status load(FileFd fd, uint64_t position, uint64_t length) override;
  Status pwritev(FileFd fd, const iovec* pieces, int count, uint64_t position) override;
  Result<uint64_t> size(FileFd fd) override;
  Status truncate(FileFd fd, uint64_t size) override;
  Status sync(FileFd fd) override;
  Status write_back(FileFd fd, uint64_t position, uint64_t length) override;
  Status allocate(FileFd fd, uint64_t size) override;
  Status start_write_back(FileFd fd, uint64_t position, uint64_t length) override;
  uint64_t shrink_unlinked(FileFd fd, uint64_t bytes) override;

  Status rename(const std::string& from, const std::string& to) override;
  Status unlink(const std::string& path) override;
  Status make_directory(const std::string& path) override;
  Status remove_directory(const std::string& path) override;
  Status sync_directory(const std::string& path) override;
  Status sync_paths(std::span<const SyncPath> paths) override;
  void for_each_in_parallel(size_t count, const std::function<void(size_t)>& work) override;
  std::unique_ptr<FileSystemSync> open_file_system_sync(const std::string& file) override;
  bool exists(const std::string& path) override;
  Result<std::vector<DirectoryEntry>> list(const std::string& path) override;
  Result<int64_t> modified_ms(const std::string& path) override;
  Result<FileSystemSpace> space(const std::string& path) override;
  Result<FileFd> lock(const std::string& path) override;

  // Io::try_open.
  static int64_t try_open(const std::string& path, OpenMode mode);
};

}  // namespace pelton
