#include "reactor/linux/posix_files.h"

#include <algorithm>
#include <climits>
#include <cstdlib>
#include <memory>
#include <optional>
#include <utility>

#include <dirent.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "reactor/base/check.h"
#include "reactor/linux/bulk_sync.h"
#include "reactor/linux/direct_read.h"
#include "reactor/linux/file_gates.h"
#include "reactor/linux/file_lock.h"
#include "reactor/linux/file_shrinking.h"
#include "reactor/linux/page_cache.h"
#include "reactor/linux/page_loading.h"
#include "reactor/linux/probe_mappings.h"
#include "reactor/linux/reclaim_statistics.h"

namespace pelton {
namespace {

constexpr mode_t kFileMode = 0644;
constexpr mode_t kPrivateFileMode = 0600;
constexpr mode_t kDirectoryMode = 0755;
constexpr int kMaxPieces = IOV_MAX;
constexpr int kFuseMagic = 0x65735546;  // Older kernel headers lack FUSE_SUPER_MAGIC.

int open_flags(OpenMode mode) {
  switch (mode) {
    // Without O_NONBLOCK, the open would wait for ever if a FIFO had the file's name. See with_status_flags().
    case OpenMode::kRead: return O_RDONLY | O_NONBLOCK;
    case OpenMode::kReadWrite: return O_RDWR;
    case OpenMode::kCreate: return O_RDWR | O_CREAT;
    case OpenMode::kCreatePrivate:
    case OpenMode::kCreateNew: return O_RDWR | O_CREAT | O_EXCL;
    case OpenMode::kDirectory: return O_RDONLY | O_DIRECTORY;
    case OpenMode::kDurableWrite: return O_RDWR | O_DIRECT | O_DSYNC;
    case OpenMode::kTemporary: return O_RDWR | O_TMPFILE;
  }
  return O_RDONLY;
}

// Linux 6.1 lets an io_uring read of a file with O_NONBLOCK fail with EAGAIN instead of waiting for the disk. Clearing
// the status flags of a descriptor that was just opened cannot fail.
//
// Under relatime, each read that follows an append would update the inode. Only a file's owner may set O_NOATIME, so
// the open does not depend on it.
FileFd with_status_flags(FileFd fd, OpenMode mode) {
  const bool reads_cache = mode != OpenMode::kDurableWrite && mode != OpenMode::kDirectory;
  if (reads_cache && ::fcntl(fd, F_SETFL, O_NOATIME) == 0) return fd;
  if ((open_flags(mode) & O_NONBLOCK) != 0) (void)::fcntl(fd, F_SETFL, 0);
  return fd;
}

// Some file systems, such as NFS, do not support O_TMPFILE.
int create_and_unlink(const std::string& directory) {
  std::string path = directory + "/.temporary-XXXXXX";
  const int fd = ::mkostemp(path.data(), O_CLOEXEC);
  if (fd >= 0) (void)::unlink(path.c_str());
  return fd;
}

Status status_of(int result) {
  if (result == 0) return {};
  return last_sys_error();
}

// Calls again after EINTR.
template <class Call>
auto retrying(Call call) {
  auto result = call();
  while (result < 0 && errno == EINTR) result = call();
  return result;
}

size_t total_bytes(const iovec* pieces, int count) {
  size_t total = 0;
  for (int i = 0; i < count; ++i) total += pieces[i].iov_len;
  return total;
}

// What is left of `pieces` after `done` bytes: only after a short write, so the copy is rare.
std::vector<iovec> rest_of(const iovec* pieces, int count, size_t done) {
  std::vector<iovec> rest;
  for (int i = 0; i < count; ++i) {
    size_t skip = std::min(done, pieces[i].iov_len);
    done -= skip;
    if (skip == pieces[i].iov_len) continue;
    rest.push_back({static_cast<uint8_t*>(pieces[i].iov_base) + skip, pieces[i].iov_len - skip});
  }
  return rest;
}

struct DirectoryCloser {
  void operator()(DIR* directory) const { ::closedir(directory); }
};

bool is_directory(DIR* directory, const dirent* entry) {
  if (entry->d_type != DT_UNKNOWN && entry->d_type != DT_LNK) return entry->d_type == DT_DIR;
  struct stat info;
  return ::fstatat(::dirfd(directory), entry->d_name, &info, 0) == 0 && S_ISDIR(info.st_mode);
}

}  // namespace

Result<FileFd> PosixFiles::open(const std::string& path, OpenMode mode) {
  const mode_t permissions = mode == OpenMode::kCreatePrivate ? kPrivateFileMode : kFileMode;
  int fd = retrying([&] { return ::open(path.c_str(), open_flags(mode) | O_CLOEXEC, permissions); });
  if (fd < 0 && mode == OpenMode::kTemporary && errno == EOPNOTSUPP) fd = create_and_unlink(path);
  if (fd < 0) return last_sys_error();
  probe_mappings::allow(fd);
  return with_status_flags(fd, mode);
}

int64_t PosixFiles::try_open(const std::string& path, OpenMode mode) {
  open_how how{};
  how.flags = static_cast<uint64_t>(open_flags(mode) | O_CLOEXEC);
  how.resolve = RESOLVE_CACHED;
  long fd = retrying([&] { return ::syscall(SYS_openat2, AT_FDCWD, path.c_str(), &how, sizeof how); });
  if (fd >= 0) {
    probe_mappings::allow(static_cast<FileFd>(fd));
    return with_status_flags(static_cast<FileFd>(fd), mode);
  }
  // A filter of system calls may refuse this one and allow openat: then nobody can say whether the file is cached.
  return errno == ENOSYS || errno == EPERM ? -EAGAIN : -errno;
}

void PosixFiles::close(FileFd fd) {
  probe_mappings::forget(fd);
  // EINTR: Linux has released the descriptor all the same.
  if (::close(fd) != 0) CHECK(errno != EBADF, "closed a descriptor that is not open");
}

Result<size_t> PosixFiles::pread(FileFd fd, MutableBytes into, uint64_t position) {
  if (posix::is_file_thread()) note_page_cache_load(into.size());
  if (posix::buffered_reads_lock(fd)) {
    if (const int64_t cached = PageCache::read(fd, into, position); cached >= 0) return static_cast<size_t>(cached);
    if (const Status loaded = posix::load_pages(fd, position, into.size()); !loaded)
      return std::unexpected(loaded.error());
  }
  size_t done = 0;
  while (done < into.size()) {
    ssize_t got = retrying([&] {
      return ::pread(fd, into.data() + done, into.size() - done,
                     static_cast<off_t>(position + done));
    });
    if (got < 0) return last_sys_error();
    if (got == 0) break;
    done += static_cast<size_t>(got);
  }
  return done;
}

Result<size_t> PosixFiles::pread_once(FileFd fd, MutableBytes into, uint64_t position) {
  (void)::posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);  // Pages that the kernel reads ahead would stay.
  const std::vector<posix::PageRun> missing = posix::missing_pages(fd, position, into.size());
  const Result<size_t> got = pread(fd, into, position);
  for (const posix::PageRun& run : missing) posix::evict_pages(fd, run);
  return got;
}

Result<size_t> PosixFiles::pread_uncached(FileFd fd, MutableBytes into, uint64_t position) {
  const int flags = ::fcntl(fd, F_GETFL);
  if (flags < 0 || ::fcntl(fd, F_SETFL, flags | O_DIRECT) != 0) return pread_once(fd, into, position);
  const Result<size_t> got = posix::read_direct(fd, into, position);
  (void)::fcntl(fd, F_SETFL, flags);
  // Only a buffered read continues a short read, and so tells it from the end of the file.
  const bool incomplete = got ? *got < into.size() : got.error().code == EAGAIN || got.error().code == EOPNOTSUPP;
  return incomplete ? pread_once(fd, into, position) : got;
}

uint64_t PosixFiles::cached_prefix(FileFd fd, uint64_t position, uint64_t length) {
  return posix::cached_prefix(fd, position, length);
}

// Pages are filled in their order, so it waits for the last one.
Status PosixFiles::load(FileFd fd, uint64_t position, uint64_t length) {
  posix::request_pages(fd, position, length);
  if (posix::buffered_reads_lock(fd)) return posix::load_pages(fd, position, length);
  uint8_t last = 0;
  const Result<size_t> got = pread(fd, {&last, 1}, position + length - 1);
  return got ? Status() : std::unexpected(got.error());
}

Status PosixFiles::pwritev(FileFd fd, const iovec* pieces, int count, uint64_t position) {
  std::optional<posix::ClosedGate> gate;
  if (posix::is_file_thread() && posix::buffered_reads_lock(fd)) gate.emplace(fd);
  size_t left = total_bytes(pieces, count);
  std::vector<iovec> rest;
  while (left > 0) {
    ssize_t wrote = retrying([&] {
      return ::pwritev(fd, pieces, std::min(count, kMaxPieces), static_cast<off_t>(position));
    });
    if (wrote < 0) return last_sys_error();
    if (wrote == 0) return sys_error(EIO);
    left -= static_cast<size_t>(wrote);
    position += static_cast<uint64_t>(wrote);
    if (left == 0) break;
    rest = rest_of(pieces, count, static_cast<size_t>(wrote));
    pieces = rest.data();
    count = static_cast<int>(rest.size());
  }
  return {};
}

Result<uint64_t> PosixFiles::size(FileFd fd) {
  struct stat info;
  if (::fstat(fd, &info) != 0) return last_sys_error();
  return static_cast<uint64_t>(info.st_size);
}

// ext4 takes a file that was cut to nothing, even an empty one, for one that is being replaced: its close() then writes
// it to the disk, behind all else that is on its way there (auto_da_alloc).
Status PosixFiles::truncate(FileFd fd, uint64_t to) {
  if (size(fd) == to) return {};
  const posix::ClosedGate gate(fd);
  return status_of(retrying([&] { return ::ftruncate(fd, static_cast<off_t>(to)); }));
}

Status PosixFiles::allocate(FileFd fd, uint64_t size) {
  return status_of(retrying([&] { return ::fallocate(fd, 0, 0, static_cast<off_t>(size)); }));
}

// EINTR is returned as it is by fdatasync only on exotic file systems; a failed sync is never retried
// because the kernel may have dropped the dirty pages with the first report.
Status PosixFiles::sync(FileFd fd) { return status_of(::fdatasync(fd)); }

// A sandbox may lack the call, which says nothing about the file. The kernel then writes the pages when it likes.
static Status sync_range(FileFd fd, uint64_t position, uint64_t length, unsigned flags) {
  const int result = ::sync_file_range(fd, static_cast<off_t>(position), static_cast<off_t>(length), flags);
  return result != 0 && (errno == ENOSYS || errno == EPERM) ? Status() : status_of(result);
}

Status PosixFiles::write_back(FileFd fd, uint64_t position, uint64_t length) {
  return sync_range(fd, position, length, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
}

Status PosixFiles::start_write_back(FileFd fd, uint64_t position, uint64_t length) {
  return sync_range(fd, position, length, SYNC_FILE_RANGE_WRITE);
}

uint64_t PosixFiles::shrink_unlinked(FileFd fd, uint64_t bytes) {
  const posix::ClosedGate gate(fd);
  return posix::shrink_unlinked(fd, bytes);
}

Status PosixFiles::rename(const std::string& from, const std::string& to) {
  const posix::ClosedGate source(from.c_str());
  const posix::ClosedGate replaced(to.c_str());
  return status_of(::rename(from.c_str(), to.c_str()));
}

Status PosixFiles::unlink(const std::string& path) {
  const posix::ClosedGate gate(path.c_str());
  return status_of(::unlink(path.c_str()));
}

Status PosixFiles::make_directory(const std::string& path) {
  if (::mkdir(path.c_str(), kDirectoryMode) == 0 || errno == EEXIST) return {};
  return last_sys_error();
}

Status PosixFiles::remove_directory(const std::string& path) {
  return status_of(::rmdir(path.c_str()));
}

Status PosixFiles::sync_directory(const std::string& path) {
  Result<FileFd> fd = open(path, OpenMode::kDirectory);
  if (!fd) return std::unexpected(fd.error());
  Status synced = status_of(::fsync(*fd));
  close(*fd);
  return synced;
}

Status PosixFiles::sync_paths(std::span<const SyncPath> paths) { return posix::sync_in_parallel(*this, paths); }

void PosixFiles::for_each_in_parallel(size_t count, const std::function<void(size_t)>& work) {
  posix::for_each_in_parallel(count, work);
}

std::unique_ptr<FileSystemSync> PosixFiles::open_file_system_sync(const std::string& file) {
  return posix::open_syncfs(*this, file);
}

bool PosixFiles::exists(const std::string& path) {
  struct stat info;
  return ::stat(path.c_str(), &info) == 0;
}

Result<std::vector<DirectoryEntry>> PosixFiles::list(const std::string& path) {
  std::unique_ptr<DIR, DirectoryCloser> directory(::opendir(path.c_str()));
  if (!directory) return last_sys_error();
  std::vector<DirectoryEntry> entries;
  while (true) {
    errno = 0;
    const dirent* entry = ::readdir(directory.get());
    if (entry == nullptr) break;
    std::string name = entry->d_name;
    if (name == "." || name == "..") continue;
    entries.push_back({std::move(name), is_directory(directory.get(), entry)});
  }
  if (errno != 0) return last_sys_error();
  // In name order, so that a start on the same directory does the same on every file system.
  std::sort(entries.begin(), entries.end(),
            [](const DirectoryEntry& a, const DirectoryEntry& b) { return a.name < b.name; });
  return entries;
}

Result<int64_t> PosixFiles::modified_ms(const std::string& path) {
  struct stat info;
  if (::stat(path.c_str(), &info) != 0) return last_sys_error();
  return int64_t{info.st_mtim.tv_sec} * 1000 + info.st_mtim.tv_nsec / 1'000'000;
}

Result<FileSystemSpace> PosixFiles::space(const std::string& path) {
  struct statfs info;
  if (::statfs(path.c_str(), &info) != 0) return last_sys_error();
  const auto block = static_cast<uint64_t>(info.f_frsize != 0 ? info.f_frsize : info.f_bsize);
  struct stat place{};
  const uint64_t device = ::stat(path.c_str(), &place) == 0 ? place.st_dev : 0;
  return FileSystemSpace{info.f_blocks * block, info.f_bavail * block, info.f_type == kFuseMagic, device};
}

Result<FileFd> PosixFiles::lock(const std::string& path) { return posix::lock_file(*this, path); }

}  // namespace pelton
