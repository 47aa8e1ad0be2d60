// FileSystem: the calls on files and directories that return at once or block for as long as the page
// cache allows. Anything that may wait for the device on a running shard (sync, cold reads, unlink of
// large files) is an operation of Io instead.
//
// Owner shard: none of its own; each shard's Io hands out one, and start-up code uses the same.
// In simulation this is the in-memory disk with torn writes and lost syncs.
// Paths are absolute or relative to the process. Errors are errno values.
#pragma once

#include <cerrno>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <sys/uio.h>

#include "reactor/base/bytes.h"
#include "reactor/base/result.h"

namespace pelton {

using FileFd = int;  // a descriptor, or in simulation a handle; -1 is none

enum class OpenMode {
  kRead,          // must exist
  kReadWrite,     // must exist
  kCreate,        // create or open, read and write
  kCreateNew,     // fails with EEXIST
  kDirectory,     // for Io::sync_directory
  // The file must exist. A write bypasses the page cache and is durable when it completes (O_DIRECT and O_DSYNC). Its
  // memory, position and length must be multiples of kDirectAlignment. EINVAL means that the file system cannot do it.
  kDurableWrite,
  // The path is a directory. This creates a file without a name there, whose space is freed when it is closed.
  kTemporary,
  kCreatePrivate,  // This is kCreateNew for a file that only its owner may access.
};

inline constexpr size_t kDirectAlignment = 4096;

struct DirectoryEntry {
  std::string name;
  bool is_directory = false;
};

// A file whose contents, or a directory whose entries, have to reach stable storage.
struct SyncPath {
  std::string path;
  bool is_directory = false;
  // The errno of a failed FileSystemSync::write_back(). The kernel does not report it again, so sync_path() does.
  int failure = 0;
};

struct FileSystemSpace {
  uint64_t total_bytes = 0;
  uint64_t usable_bytes = 0;  // by this process
  bool write_through = false;  // Even a buffered write may wait for a server, as it does on FUSE.
  uint64_t device = 0;  // It identifies the file system, and is 0 if it is unknown.
};

// Syncs a whole file system at once (docs/design/storage.md#shared-syncs). Any thread may call it, but only one at a
// time may be in run(). All methods except min_paths() block.
class FileSystemSync {
 public:
  virtual ~FileSystemSync() = default;

  // Fewer paths than this are synced faster one by one.
  virtual size_t min_paths() const = 0;
  // Returns whether run() should replace that many syncs now. It also waits for all unrelated dirty data.
  virtual bool worthwhile(size_t paths) = 0;
  // Returns for each path whether it exists on this file system, below the directory of the file that the object was
  // opened with. It does not wait for another file system.
  virtual std::vector<bool> covers(std::span<const SyncPath> paths) = 0;
  // Writes the contents of covered files without flushing the disk's cache, and sets SyncPath::failure. It finds errors
  // that run() misses or cannot attribute. Returns false if it has left out a file.
  virtual bool write_back(std::span<SyncPath* const> files) = 0;
  // Makes the covered paths and their names durable. It fails if the writeback of any file has failed since the last
  // call or the object's creation, and leaves that error in place for the file's own sync.
  virtual Status run() = 0;
};

class FileSystem {
 public:
  virtual ~FileSystem() = default;

  virtual Result<FileFd> open(const std::string& path, OpenMode mode) = 0;
  virtual void close(FileFd fd) = 0;
  // Bytes read, short only at the end of the file.
  virtual Result<size_t> pread(FileFd fd, MutableBytes into, uint64_t position) = 0;
  // Reads through the page cache, and evicts the pages that it had to load. It blocks, and turns off the readahead of
  // the descriptor.
  virtual Result<size_t> pread_once(FileFd fd, MutableBytes into, uint64_t position) {
    return pread(fd, into, position);
  }
  // Reads from the disk with O_DIRECT, or like pread_once() where that is impossible or a page is dirty. It takes any
  // alignment. It blocks, and no other thread may use the descriptor meanwhile. Never use it on a file that a shard
  // appends to: ext4 makes a buffered write wait for all direct reads in flight.
  virtual Result<size_t> pread_uncached(FileFd fd, MutableBytes into, uint64_t position) {
    return pread(fd, into, position);
  }
  // Returns how many bytes at the beginning of the range are in the page cache, or are already being read into it.
  virtual uint64_t cached_prefix(FileFd /*fd*/, uint64_t /*position*/, uint64_t /*length*/) { return 0; }
  // Brings the range into the page cache, without the kernel's readahead. It blocks.
  virtual Status load(FileFd /*fd*/, uint64_t /*position*/, uint64_t /*length*/) { return {}; }
  // Writes everything or returns an error (a short write is continued inside). Bytes may be in the
  // page cache only; durable after sync.
  virtual Status pwritev(FileFd fd, const iovec* pieces, int count, uint64_t position) = 0;
  virtual Result<uint64_t> size(FileFd fd) = 0;
  // Does nothing to a file that has this size.
  virtual Status truncate(FileFd fd, uint64_t size) = 0;
  // Extends the file to this size, and allocates its blocks without writing them (fallocate). It blocks.
  virtual Status allocate(FileFd /*fd*/, uint64_t /*size*/) { return sys_error(EOPNOTSUPP); }
  // Blocking fdatasync, for start-up, shutdown and small metadata files only.
  virtual Status sync(FileFd fd) = 0;
  // Writes the dirty pages of a range and waits for them (sync_file_range). That makes nothing durable. An error is
  // reported only once, so it must be treated like that of a sync: the next sync of the file can succeed.
  virtual Status write_back(FileFd fd, uint64_t position, uint64_t length) = 0;
  // Only starts those writes. Its error must be treated in the same way, and a later sync reports those of the writes.
  virtual Status start_write_back(FileFd /*fd*/, uint64_t /*position*/, uint64_t /*length*/) { return {}; }
  // Frees about `bytes` at the end of a file that is open for writing, and returns how many it has freed. It frees none
  // unless the file has no name and no other opener, and the bytes that sockets still hold stay as they are. After a
  // result of 0, closing the file frees the rest. The call blocks.
  virtual uint64_t shrink_unlinked(FileFd /*fd*/, uint64_t /*bytes*/) { return 0; }

  virtual Status rename(const std::string& from, const std::string& to) = 0;
  virtual Status unlink(const std::string& path) = 0;
  virtual Status make_directory(const std::string& path) = 0;    // EEXIST is success
  virtual Status remove_directory(const std::string& path) = 0;  // must be empty
  virtual Status sync_directory(const std::string& path) = 0;
  // Calls sync_path for each path, in any order and possibly in parallel, and fails if any call fails. It blocks, so it
  // is meant for startup and shutdown.
  virtual Status sync_paths(std::span<const SyncPath> paths);
  // Calls `work` once with each index below `count`, on several threads if this object allows that, so that their waits
  // for the disk overlap. It blocks, so it is meant for startup and shutdown.
  virtual void for_each_in_parallel(size_t count, const std::function<void(size_t)>& work) {
    for (size_t index = 0; index < count; ++index) work(index);
  }
  // Returns the sync of the file system that holds this regular file, or null if its success would prove nothing.
  virtual std::unique_ptr<FileSystemSync> open_file_system_sync(const std::string& /*file*/) { return nullptr; }
  virtual bool exists(const std::string& path) = 0;
  virtual Result<std::vector<DirectoryEntry>> list(const std::string& path) = 0;
  // Modification time in ms since the epoch.
  virtual Result<int64_t> modified_ms(const std::string& path) = 0;
  // Of the file system that holds `path`.
  virtual Result<FileSystemSpace> space(const std::string& path) = 0;
  // Takes an exclusive advisory lock that dies with the process; EWOULDBLOCK when held by another.
  virtual Result<FileFd> lock(const std::string& path) = 0;
};

// Blocking fdatasync of a file or fsync of a directory. It succeeds if the path no longer exists.
Status sync_path(FileSystem& files, const SyncPath& path);

// Whole small files (checkpoints, meta.properties). read_file refuses more than max_bytes (EFBIG).
Result<std::string> read_file(FileSystem& files, const std::string& path, size_t max_bytes);
// Writes path + ".tmp", syncs it, renames it over path and syncs the directory.
Status write_file_atomically(FileSystem& files, const std::string& path, std::string_view text);

}  // namespace pelton
