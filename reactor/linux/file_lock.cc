#include "reactor/linux/file_lock.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cerrno>

namespace pelton::posix {
namespace {

constexpr int kMaxAttempts = 8;

// POSIX allows either EAGAIN or EACCES for a lock that another process holds.
Status lock_status(int result) {
  if (result == 0) return {};
  return sys_error(errno == EACCES ? EWOULDBLOCK : errno);
}

bool is_conflict(const Status& status) { return !status && status.error().code == EWOULDBLOCK; }

// A start and a length of 0 cover the whole file, as Java's lock does.
Status set_fcntl_lock(FileFd file, short type) {
  struct flock range{};
  range.l_type = type;
  range.l_whence = SEEK_SET;
  return lock_status(::fcntl(file, F_OFD_SETLK, &range));
}

Status take_flock(FileFd file) { return lock_status(::flock(file, LOCK_EX | LOCK_NB)); }

Status take_both_locks(FileFd file) {
  if (Status locked = set_fcntl_lock(file, F_WRLCK); !locked) return locked;
  if (Status locked = take_flock(file); !is_conflict(locked)) return locked;
  // NFS and SMB emulate flock with a lock on the whole file, so the conflict may be with the lock just taken. In that
  // case the flock succeeds by itself, and it excludes both kinds.
  if (Status unlocked = set_fcntl_lock(file, F_UNLCK); !unlocked) return unlocked;
  if (Status locked = take_flock(file); !locked) return locked;
  Status locked = set_fcntl_lock(file, F_WRLCK);
  return is_conflict(locked) ? Status() : locked;
}

bool has_name(FileFd file, const std::string& path) {
  struct stat opened{};
  struct stat named{};
  return ::fstat(file, &opened) == 0 && ::stat(path.c_str(), &named) == 0 && opened.st_dev == named.st_dev &&
         opened.st_ino == named.st_ino;
}

// An exclusive fcntl lock needs a descriptor that is open for writing, which a directory cannot have.
Result<FileFd> lock_directory(FileSystem& files, const std::string& path) {
  Result<FileFd> directory = files.open(path, OpenMode::kDirectory);
  if (!directory) return directory;
  Status locked = take_flock(*directory);
  if (locked) return directory;
  files.close(*directory);
  return std::unexpected(locked.error());
}

}  // namespace

Result<FileFd> lock_file(FileSystem& files, const std::string& path) {
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    Result<FileFd> file = files.open(path, OpenMode::kCreate);
    if (!file && file.error().code == EISDIR) return lock_directory(files, path);
    if (!file) return file;
    Status locked = take_both_locks(*file);
    // Apache Kafka deletes the file when it stops. A lock on the deleted file would keep no broker out.
    if (locked && has_name(*file, path)) return file;
    files.close(*file);
    if (!locked) return std::unexpected(locked.error());
  }
  return sys_error(EWOULDBLOCK);
}

}  // namespace pelton::posix
