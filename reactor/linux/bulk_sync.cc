#include "reactor/linux/bulk_sync.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <deque>
#include <fstream>
#include <semaphore>
#include <set>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "reactor/core/cores.h"

namespace pelton::posix {
namespace {

// Concurrent syncs share journal commits and cache flushes. Each thread holds one descriptor.
constexpr size_t kMaxThreads = 16;
// All shards may sync at once, for example at shutdown. Together they start at most this many threads.
constexpr ptrdiff_t kMaxSyncThreadsOfProcess = 32;
constexpr size_t kPathsPerThread = 4;
// syncfs also writes the data of other programs, so a shorter list is faster without it.
constexpr size_t kMinPathsForSyncfs = 256;

void write_back_file_systems(FileSystem& files, std::span<const SyncPath> paths) {
  std::set<dev_t> devices;
  for (const SyncPath& each : paths) {
    struct stat info{};
    if (!each.is_directory || ::stat(each.path.c_str(), &info) != 0 || !devices.insert(info.st_dev).second) continue;
    Result<FileFd> directory = files.open(each.path, OpenMode::kDirectory);
    if (!directory) continue;
    // syncfs leaves the error of each file in place for that file's own sync to report.
    (void)::syncfs(*directory);
    files.close(*directory);
  }
}

// Returns the bytes of the whole machine that are dirty or under writeback.
uint64_t unwritten_bytes() {
  std::ifstream counters("/proc/vmstat");
  std::string name;
  uint64_t pages = 0;
  int found = 0;
  for (uint64_t value = 0; counters >> name >> value;) {
    if (name != "nr_dirty" && name != "nr_writeback") continue;
    pages += value;
    if (++found == 2) return pages * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  }
  // ProcSubset=pid hides the counters. With this guess, only about 2,000 paths or more share a sync.
  return uint64_t{256} << 20;
}

// syncfs reports writeback errors since Linux 5.8, and those of the journal commit since 5.17.
bool syncfs_reports_errors() {
  utsname kernel{};
  return ::uname(&kernel) == 0 && ::strverscmp(kernel.release, "5.17") >= 0;
}

// The descriptor stays open, because syncfs reports to each descriptor the errors since it was opened.
class Syncfs final : public FileSystemSync {
 public:
  Syncfs(FileFd file, dev_t device, std::string root) : file_(file), device_(device), root_(std::move(root)) {}
  ~Syncfs() override { ::close(file_); }
  Syncfs(const Syncfs&) = delete;
  Syncfs& operator=(const Syncfs&) = delete;

  size_t min_paths() const override { return kMinPaths; }

  bool worthwhile(size_t paths) override {
    const uint64_t limit = kDirtyBytes + (paths * kDirtyBytesPerPath);
    if (unwritten_bytes() > limit) return false;
    // Only a file's own sync reports that its writeback has found no free block.
    struct statvfs info{};
    return ::fstatvfs(file_, &info) == 0 && info.f_bavail * info.f_frsize >= kMinFreeBytes;
  }

  std::vector<bool> covers(std::span<const SyncPath> paths) override {
    std::vector<bool> covered;
    std::string checked;
    for (const SyncPath& each : paths) covered.push_back(is_below_root(each.path, checked));
    return covered;
  }

  // A file stays open from the start of its writeback to the end, so its inode cannot be evicted with an error.
  bool write_back(std::span<SyncPath* const> files) override {
    std::deque<std::pair<SyncPath*, FileFd>> started;
    const auto finish_oldest = [&] {
      const auto [file, fd] = started.front();
      started.pop_front();
      if (::sync_file_range(fd, 0, 0, kWriteAndWait) != 0) file->failure = errno;
      ::close(fd);
    };
    bool complete = true;
    for (SyncPath* file : files) {
      if (started.size() == kMaxWritebacks) finish_oldest();
      const FileFd fd = ::open(file->path.c_str(), O_RDONLY | O_CLOEXEC);
      if (fd < 0) {
        complete = complete && errno == ENOENT;
        continue;
      }
      if (::sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE) != 0) file->failure = errno;
      started.emplace_back(file, fd);
    }
    while (!started.empty()) finish_oldest();
    return complete;
  }

  Status run() override {
    if (::syncfs(file_) != 0) return last_sys_error();
    // ext4 without a journal writes its last metadata after its cache flush, so it needs another flush.
    if (::syncfs(file_) != 0) return last_sys_error();
    // This flushes the cache if XFS had nothing to commit. Unlike syncfs, it always fails after a forced shutdown.
    if (::fdatasync(file_) != 0) return last_sys_error();
    // syncfs does nothing on a file system that an error has made read-only.
    struct statvfs info{};
    if (::fstatvfs(file_, &info) != 0) return last_sys_error();
    return (info.f_flag & ST_RDONLY) == 0 ? Status() : sys_error(EROFS);
  }

 private:
  static constexpr size_t kMinPaths = 32;
  static constexpr uint64_t kDirtyBytes = uint64_t{16} << 20;
  // A disk writes roughly this much in the time that one more sync would take.
  static constexpr uint64_t kDirtyBytesPerPath = uint64_t{128} << 10;
  static constexpr uint64_t kMinFreeBytes = uint64_t{64} << 20;
  // A shard uses as many descriptors for the single syncs that a shared one replaces.
  static constexpr size_t kMaxWritebacks = 12;
  static constexpr unsigned kWriteAndWait =
      SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;

  // Each component is checked before the lookup enters it, because a partition may be on a server that hangs. `checked`
  // is the directory that the previous call has found to be local.
  [[nodiscard]] bool is_below_root(const std::string& path, std::string& checked) const {
    if (path + '/' == root_) return is_local(root_);
    if (!path.starts_with(root_)) return false;
    for (size_t end = path.find('/', root_.size()); end != std::string::npos; end = path.find('/', end + 1)) {
      std::string directory = path.substr(0, end);
      if (directory != checked && !is_local(directory)) return false;
      checked = std::move(directory);
    }
    return path == checked || is_local(path);
  }

  // It follows no symbolic link, and takes the device of a mount point from the cache.
  [[nodiscard]] bool is_local(const std::string& path) const {
    struct statx info{};
    constexpr int kFlags = AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC;
    return ::statx(AT_FDCWD, path.c_str(), kFlags, STATX_TYPE, &info) == 0 && !S_ISLNK(info.stx_mode) &&
           makedev(info.stx_dev_major, info.stx_dev_minor) == device_;
  }

  FileFd file_;
  dev_t device_;
  std::string root_;  // The directory of the file. Its final slash lets it be a symbolic link.
};

}  // namespace

std::unique_ptr<FileSystemSync> open_syncfs(FileSystem& files, const std::string& file) {
  struct statfs kind{};
  if (!syncfs_reports_errors() || ::statfs(file.c_str(), &kind) != 0) return nullptr;
  if (kind.f_type != EXT4_SUPER_MAGIC && kind.f_type != XFS_SUPER_MAGIC) return nullptr;
  struct stat info{};
  if (::stat(file.c_str(), &info) != 0) return nullptr;
  const Result<FileFd> opened = files.open(file, OpenMode::kRead);
  return opened ? std::make_unique<Syncfs>(*opened, info.st_dev, file.substr(0, file.rfind('/') + 1)) : nullptr;
}

void for_each_in_parallel(size_t count, const std::function<void(size_t)>& work) {
  std::atomic<size_t> next{0};
  const auto run = [&] {
    for (size_t at = next++; at < count; at = next++) work(at);
  };
  static std::counting_semaphore<> permits(kMaxSyncThreadsOfProcess);
  std::vector<std::jthread> threads;
  while (threads.size() + 1 < std::min(count / kPathsPerThread, kMaxThreads)) {
    if (!permits.try_acquire()) break;
    try {
      threads.emplace_back([&] {
        run_on_any_core();
        run();
        permits.release();
      });
    } catch (const std::system_error&) {
      permits.release();
      break;  // The threads that exist do all the work.
    }
  }
  run();
}

Status sync_in_parallel(FileSystem& files, std::span<const SyncPath> paths) {
  if (paths.size() >= kMinPathsForSyncfs) write_back_file_systems(files, paths);
  std::atomic<int> error{0};
  // An error does not end the loop. Each file reports its error once, and a file left out would fail the next startup.
  for_each_in_parallel(paths.size(), [&](size_t at) {
    if (Status synced = sync_path(files, paths[at]); !synced) error = synced.error().code;
  });
  return error == 0 ? Status() : sys_error(error);
}

}  // namespace pelton::posix
