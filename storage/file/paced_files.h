// PacedFiles is the file system as background work sees it on a worker thread. While the disk is paced, it divides
// cold reads, writeback and shrinking into the steps of a DiskJob, and waits for their turns.
//
// A paced write also writes back what the file has collected, and fails if that fails. A later sync would not report
// that error, so the caller must not use a file again after a failed write.
//
// An object serves one job, whose writes fail with ENOSPC at its SpaceLimit, whether or not the disk is paced.
//
// One thread at a time uses the object. A shard must not call it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "reactor/core/file_system.h"
#include "reactor/core/io.h"
#include "storage/file/disk_job.h"
#include "storage/file/space_limit.h"

namespace pelton::storage {

// DirectoryWork runs the queues below this name in a lane of their own, so that no roll waits for a job that waits its
// turn.
inline constexpr std::string_view kPacedLane = "/.paced";
inline std::string paced_queue(const std::string& log_directory, const std::string& name) {
  return log_directory + std::string(kPacedLane) + "/" + name;
}

class PacedFiles final : public FileSystem {
 public:
  // Files are read from the disk `source` and changed on `target`, which may be the same.
  PacedFiles(Io& io, DiskWork kind, const std::shared_ptr<DiskScheduler>& source,
             const std::shared_ptr<DiskScheduler>& target);
  PacedFiles(Io& io, DiskWork kind, const std::shared_ptr<DiskScheduler>& disk) : PacedFiles(io, kind, disk, disk) {}

  // Reports the work that is left to the source disk.
  void set_backlog(uint64_t bytes) { backlog_.set(bytes); }
  // Ends the pacing, because other work waits for the job's end. Any thread may call it at any time.
  void hurry();

  Result<size_t> pread(FileFd fd, MutableBytes into, uint64_t position) override;
  Result<size_t> pread_once(FileFd fd, MutableBytes into, uint64_t position) override;
  Result<size_t> pread_uncached(FileFd fd, MutableBytes into, uint64_t position) override;
  Status pwritev(FileFd fd, const iovec* pieces, int count, uint64_t position) override;
  // These two do nothing unless the disk is paced.
  Status write_back(FileFd fd, uint64_t position, uint64_t length) override;
  uint64_t shrink_unlinked(FileFd fd, uint64_t bytes) override;
  Status sync(FileFd fd) override;
  Status sync_directory(const std::string& path) override;
  Status unlink(const std::string& path) override;
  void close(FileFd fd) override;

  Result<FileFd> open(const std::string& path, OpenMode mode) override { return files_.open(path, mode); }
  Result<uint64_t> size(FileFd fd) override { return files_.size(fd); }
  Status truncate(FileFd fd, uint64_t size) override { return files_.truncate(fd, size); }
  Status rename(const std::string& from, const std::string& to) override { return files_.rename(from, to); }
  Status make_directory(const std::string& path) override { return files_.make_directory(path); }
  Status remove_directory(const std::string& path) override { return files_.remove_directory(path); }
  bool exists(const std::string& path) override { return files_.exists(path); }
  Result<std::vector<DirectoryEntry>> list(const std::string& path) override { return files_.list(path); }
  Result<int64_t> modified_ms(const std::string& path) override { return files_.modified_ms(path); }
  Result<FileSystemSpace> space(const std::string& path) override { return files_.space(path); }
  Result<FileFd> lock(const std::string& path) override { return files_.lock(path); }

 private:
  using Read = Result<size_t> (FileSystem::*)(FileFd, MutableBytes, uint64_t);

  template <class Act>
  Status run_whole(Act act);
  Result<size_t> read_in_steps(Read read, FileFd fd, MutableBytes into, uint64_t position);
  Status write_piece(FileFd fd, const iovec& piece, uint64_t position);

  FileSystem& files_;
  DiskJob reads_;
  DiskJob changes_;
  DiskBacklog backlog_;
  FileRange dirty_;  // These are the last bytes that were written, as far as they have not been written back.
  SpaceLimit space_limit_;
};

}  // namespace pelton::storage
