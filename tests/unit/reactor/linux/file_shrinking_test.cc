#include "reactor/linux/file_shrinking.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <string>

#include "reactor/linux/page_cache.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::posix::file_shrinking_test {
namespace {

constexpr uint64_t kFileBytes = 8 << 20;
constexpr uint64_t kStepBytes = 256 << 10;

class FileShrinking : public ::testing::Test {
 protected:
  // One large write creates the largest folios that the file system has.
  void SetUp() override {
    struct statfs kind{};
    ASSERT_EQ(::statfs(dir_.path().c_str(), &kind), 0);
    if ((kind.f_type != EXT4_SUPER_MAGIC && kind.f_type != XFS_SUPER_MAGIC) || ::sysconf(_SC_PAGESIZE) != 4096) {
      GTEST_SKIP() << "impossible here: the temporary directory is not on ext4 or XFS with pages of 4 KiB";
    }
    file_ = ::open(path_.c_str(), O_RDWR | O_CREAT, 0600);
    ASSERT_EQ(::write(file_, std::string(kFileBytes, 'x').data(), kFileBytes), static_cast<ssize_t>(kFileBytes));
  }
  void TearDown() override { ::close(file_); }

  void sync_and_unlink() const {
    ASSERT_EQ(::fdatasync(file_), 0);
    ASSERT_EQ(::unlink(path_.c_str()), 0);
  }
  [[nodiscard]] uint64_t size() const { return static_cast<uint64_t>(::lseek(file_, 0, SEEK_END)); }
  [[nodiscard]] bool has_cachestat() const { return count_cached_pages(file_, 0, 1).has_value(); }

  pelton::test::TempDir dir_;
  std::string path_ = dir_ / "segment";
  int file_ = -1;
};

TEST_F(FileShrinking, AFileThatNobodyUsesShrinksInSmallSteps) {
  sync_and_unlink();
  const uint64_t expected = has_cachestat() ? kStepBytes : 2 << 20;
  while (size() > expected) ASSERT_EQ(shrink_unlinked(file_, kStepBytes), expected);
  EXPECT_EQ(shrink_unlinked(file_, kStepBytes), 0U);
}

TEST_F(FileShrinking, WithoutCachestatACutLiesBetweenTheLargestFolios) {
  sync_and_unlink();
  EXPECT_EQ(shrink_unlinked(file_, kStepBytes, /*avoid_cachestat=*/true), 2U << 20);
}

TEST_F(FileShrinking, BytesThatASocketHoldsStayAsTheyAre) {
  constexpr size_t kQueued = 100'000;
  for (const bool avoid_cachestat : {false, true}) {
    ASSERT_EQ(::pwrite(file_, std::string(kFileBytes, 'x').data(), kFileBytes, 0), static_cast<ssize_t>(kFileBytes));
    ASSERT_EQ(::fdatasync(file_), 0);
    std::array<int, 2> sockets{};
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, sockets.data()), 0);
    // The range lies across the first cut that a step would choose.
    auto position = static_cast<off_t>(kFileBytes - kStepBytes - (kQueued / 2));
    ASSERT_EQ(::sendfile(sockets[0], file_, &position, kQueued), static_cast<ssize_t>(kQueued));
    (void)::unlink(path_.c_str());
    while (shrink_unlinked(file_, kStepBytes, avoid_cachestat) > 0) {
    }
    EXPECT_LE(size(), 2U << 20);
    std::string received(kQueued, '\0');
    ASSERT_EQ(::recv(sockets[1], received.data(), kQueued, MSG_WAITALL), static_cast<ssize_t>(kQueued));
    EXPECT_EQ(received.find_first_not_of('x'), std::string::npos);
    for (const int each : sockets) ::close(each);
  }
}

TEST_F(FileShrinking, AFileWithANameStaysWhole) {
  ASSERT_EQ(::link(path_.c_str(), (dir_ / "backup").c_str()), 0);
  sync_and_unlink();
  EXPECT_EQ(shrink_unlinked(file_, kStepBytes), 0U);
  EXPECT_EQ(size(), kFileBytes);
}

TEST_F(FileShrinking, AFileStaysWholeWhileItIsOpenOrMappedElsewhere) {
  const int reader = ::open(path_.c_str(), O_RDONLY);
  sync_and_unlink();
  EXPECT_EQ(shrink_unlinked(file_, kStepBytes), 0U);
  void* mapped = ::mmap(nullptr, kFileBytes, PROT_READ, MAP_SHARED, reader, 0);
  ASSERT_NE(mapped, MAP_FAILED);
  ::close(reader);
  EXPECT_EQ(shrink_unlinked(file_, kStepBytes), 0U);
  EXPECT_EQ(size(), kFileBytes);
  ::munmap(mapped, kFileBytes);
  EXPECT_GT(shrink_unlinked(file_, kStepBytes), 0U);
}

}  // namespace
}  // namespace pelton::posix::file_shrinking_test
