#include "reactor/linux/page_cache.h"

#include <algorithm>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include "reactor/linux/posix_files.h"
#include "reactor/linux/probe_mappings.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::page_cache_test {
namespace {

constexpr size_t kSize = 3 << 20;

// Both ways must agree; `true`: without cachestat.
class PageCacheTest : public testing::TestWithParam<bool> {
 protected:
  PageCacheTest() {
    fd_ = ::open((dir_ / "file").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    std::vector<char> bytes(kSize, 'x');
    CHECK(::pwrite(fd_, bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(kSize));
    CHECK(::fsync(fd_) == 0);
  }
  ~PageCacheTest() override { ::close(fd_); }

  // True when no page of the file is left in the cache. One call may leave some: pages that another
  // core has just touched are held by its batches for a while. A file system in memory never evicts.
  bool evict() {
    for (int tries = 0; tries < 200; ++tries) {
      ::posix_fadvise(fd_, 0, 0, POSIX_FADV_DONTNEED);
      if (resident_pages() == 0) return true;
      ::usleep(5000);
    }
    return false;
  }

  // Of the whole file.
  size_t resident_pages() {
    void* mapped = ::mmap(nullptr, kSize, PROT_READ, MAP_SHARED, fd_, 0);
    CHECK(mapped != MAP_FAILED);
    std::vector<unsigned char> pages(kSize / static_cast<size_t>(::sysconf(_SC_PAGESIZE)));
    CHECK(::mincore(mapped, kSize, pages.data()) == 0);
    CHECK(::munmap(mapped, kSize) == 0);
    return static_cast<size_t>(std::ranges::count_if(pages, [](unsigned char page) { return page & 1; }));
  }

  test::TempDir dir_;
  int fd_;
};

TEST_P(PageCacheTest, KnowsWhatWasWritten) {
  PageCache cache(GetParam());
  EXPECT_TRUE(cache.cached(fd_, 0, kSize));
  EXPECT_TRUE(cache.cached(fd_, 4095, 2));
  EXPECT_TRUE(cache.cached(fd_, kSize - 1, 1));
  EXPECT_TRUE(cache.cached(fd_, 12345, 2'000'000));
  EXPECT_TRUE(cache.cached(fd_, 0, 0));
}

TEST_P(PageCacheTest, KnowsWhatWasEvicted) {
  if (!evict()) GTEST_SKIP() << "impossible here: this file system cannot evict pages";
  PageCache cache(GetParam());
  EXPECT_FALSE(cache.cached(fd_, 1 << 20, 1 << 20));
}

TEST_P(PageCacheTest, ARangeWithAHoleInTheCacheIsNotCached) {
  if (!evict()) GTEST_SKIP() << "impossible here: this file system cannot evict pages";
  ::posix_fadvise(fd_, 0, 0, POSIX_FADV_RANDOM);  // no read-ahead
  char byte;
  ASSERT_EQ(::pread(fd_, &byte, 1, 8192), 1);
  PageCache cache(GetParam());
  EXPECT_TRUE(cache.cached(fd_, 8192, 4096));
  EXPECT_FALSE(cache.cached(fd_, 8192, 3 * 65536));
}

// tmpfs refuses RWF_NOWAIT, as FUSE does.
TEST_P(PageCacheTest, KnowsAndReadsFilesWithoutReadsThatDoNotWait) {
  int file = ::memfd_create("page_cache_test", MFD_CLOEXEC);
  std::vector<uint8_t> written(100'000, 7), got(50'000);
  ASSERT_EQ(::write(file, written.data(), written.size()), 100'000);
  EXPECT_TRUE(PageCache(GetParam()).cached(file, 1, 99'999));
  EXPECT_EQ(PageCache::read(file, got, 50'000), 50'000);
  EXPECT_EQ(got, std::vector<uint8_t>(50'000, 7));
  ::close(file);
}

TEST_P(PageCacheTest, ABadDescriptorIsNotCached) {
  EXPECT_FALSE(PageCache(GetParam()).cached(-1, 0, 10));
}

INSTANTIATE_TEST_SUITE_P(BothWays, PageCacheTest, testing::Values(false, true), [](const auto& way) {
  return std::string(way.param ? "Probe" : "Cachestat");
});

int mappings_of(const std::string& name) {
  std::ifstream maps("/proc/self/maps");
  int count = 0;
  for (std::string line; std::getline(maps, line);) count += line.contains(name) ? 1 : 0;
  return count;
}

TEST(PageCache, ThreadsShareOneMappingUntilTheFileIsClosed) {
  test::TempDir dir;
  PosixFiles files;
  PageCache cache(true);
  const FileFd file = *files.open(dir / "probed-segment", OpenMode::kCreateNew);
  ASSERT_EQ(::pwrite(file, "x", 1, 0), 1);
  std::vector<std::jthread> threads;
  while (threads.size() < 4) {
    threads.emplace_back([file] {
      for (int probe = 0; probe < 100; ++probe) EXPECT_TRUE(PageCache(true).cached(file, 0, 1));
    });
  }
  threads.clear();
  EXPECT_EQ(mappings_of("probed-segment"), 1);

  // The file grows within the mapping, and then across its end.
  for (const size_t position : {kSize, probe_mappings::kBytes - 1}) {
    EXPECT_FALSE(cache.cached(file, position, 2));
    ASSERT_EQ(::pwrite(file, "xx", 2, static_cast<off_t>(position)), 2);
    EXPECT_TRUE(cache.cached(file, position, 2));
  }
  files.close(file);
  EXPECT_EQ(mappings_of("probed-segment"), 0);

  const FileFd next = *files.open(dir / "empty", OpenMode::kCreateNew);
  EXPECT_FALSE(cache.cached(next, 0, 1));
  files.close(next);
}

TEST(PageCache, CachestatCanBeAvoided) { EXPECT_FALSE(PageCache(true).uses_cachestat()); }

}  // namespace
}  // namespace pelton::page_cache_test
