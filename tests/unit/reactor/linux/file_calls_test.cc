// Checks the locks, the descriptor flags and the bulk sync of PosixFiles against the kernel.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <string>
#include <vector>

#include "reactor/linux/posix_files.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::file_calls_test {
namespace {

// Takes the lock that Java's FileChannel.tryLock takes.
bool take_classic_lock(FileFd file) {
  struct flock range{};
  range.l_type = F_WRLCK;
  return ::fcntl(file, F_SETLK, &range) == 0;
}

bool take_flock(FileFd file) { return ::flock(file, LOCK_EX | LOCK_NB) == 0; }

TEST(FileCalls, TheLockYieldsToEitherKind) {
  for (auto take : {take_classic_lock, take_flock}) {
    test::TempDir dir;
    PosixFiles files;
    FileFd other = files.open(dir / ".lock", OpenMode::kCreate).value();
    ASSERT_TRUE(take(other));
    Result<FileFd> lock = files.lock(dir / ".lock");
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error().code, EWOULDBLOCK);
    files.close(other);
  }
}

TEST(FileCalls, TheLockExcludesEitherKindUntilItsOwnDescriptorIsClosed) {
  for (auto take : {take_classic_lock, take_flock}) {
    test::TempDir dir;
    PosixFiles files;
    FileFd lock = files.lock(dir / ".lock").value();
    files.close(files.open(dir / ".lock", OpenMode::kRead).value());
    FileFd other = files.open(dir / ".lock", OpenMode::kReadWrite).value();
    EXPECT_FALSE(take(other));
    files.close(lock);
    EXPECT_TRUE(take(other));
    files.close(other);
  }
}

TEST(FileCalls, FilesForReadingAreBlockingAndAFifoIsNotWaitedFor) {
  test::TempDir dir;
  PosixFiles files;
  files.close(files.open(dir / "index", OpenMode::kCreate).value());
  ASSERT_EQ(::mkfifo((dir / "fifo").c_str(), 0600), 0);
  std::vector<FileFd> opened{files.open(dir / "index", OpenMode::kRead).value(),
                             files.open(dir / "fifo", OpenMode::kRead).value()};
  int64_t cached = PosixFiles::try_open(dir / "index", OpenMode::kRead);
  if (cached != -EAGAIN) opened.push_back(static_cast<FileFd>(cached));
  for (FileFd file : opened) {
    EXPECT_EQ(::fcntl(file, F_GETFL) & O_NONBLOCK, 0);
    files.close(file);
  }
}

TEST(FileCalls, ABulkSyncSkipsMissingPathsAndReportsTheErrorOfAnyOther) {
  test::TempDir dir;
  PosixFiles files;
  files.close(files.open(dir / "file", OpenMode::kCreate).value());
  ASSERT_EQ(::mkfifo((dir / "fifo").c_str(), 0600), 0);
  std::vector<SyncPath> paths(100, {.path = dir / "file"});
  paths.push_back({.path = dir / "missing"});
  paths.push_back({.path = dir / "missing", .is_directory = true});
  paths.push_back({.path = dir.path(), .is_directory = true});
  EXPECT_TRUE(files.sync_paths(paths));
  paths[57].path = dir / "fifo";
  Status synced = files.sync_paths(paths);
  ASSERT_FALSE(synced);
  EXPECT_EQ(synced.error().code, EINVAL);
}

}  // namespace
}  // namespace pelton::file_calls_test
