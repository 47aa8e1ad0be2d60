#include <gtest/gtest.h>

#include <array>
#include <set>
#include <string>

#include "tests/sim/world/sim_disk.h"

namespace pelton::sim::disk_test {
namespace {

void write(SimDisk& disk, FileFd fd, std::string_view text, uint64_t position) {
  iovec piece{const_cast<char*>(text.data()), text.size()};
  ASSERT_TRUE(disk.pwritev(fd, &piece, 1, position));
}

std::string content(SimDisk& disk, const std::string& path) {
  return read_file(disk, path, 1 << 20).value_or("(none)");
}

// A file that is named and synced.
FileFd durable_file(SimDisk& disk, const std::string& path, std::string_view text) {
  FileFd fd = *disk.open(path, OpenMode::kCreate);
  write(disk, fd, text, 0);
  EXPECT_TRUE(disk.sync(fd));
  EXPECT_TRUE(disk.sync_directory("/"));
  return fd;
}

TEST(SimDisk, ReadsWhatWasWritten) {
  World world(1);
  SimDisk disk(world);
  EXPECT_EQ(disk.open("/a", OpenMode::kRead).error().code, ENOENT);
  FileFd fd = *disk.open("/a", OpenMode::kCreateNew);
  EXPECT_EQ(disk.open("/a", OpenMode::kCreateNew).error().code, EEXIST);
  write(disk, fd, "hello", 3);
  EXPECT_EQ(content(disk, "/a"), std::string("\0\0\0hello", 8));
  ASSERT_TRUE(disk.truncate(fd, 5));
  EXPECT_EQ(*disk.size(fd), 5u);
  ASSERT_TRUE(disk.make_directory("/d"));
  ASSERT_TRUE(disk.rename("/a", "/d/b"));
  EXPECT_FALSE(disk.exists("/a"));
  EXPECT_EQ(disk.remove_directory("/d").error().code, ENOTEMPTY);
  EXPECT_EQ(disk.list("/d")->size(), 1u);
  ASSERT_TRUE(disk.unlink("/d/b"));
  EXPECT_EQ(*disk.size(fd), 5u) << "an open file outlives its name";
}

struct alignas(kDirectAlignment) Page {
  explicit Page(char fill) { bytes.fill(fill); }
  std::array<char, kDirectAlignment> bytes;
  iovec piece() { return {bytes.data(), bytes.size()}; }
};

TEST(SimDisk, ADurableWriteCoversOnlyItsOwnSectorsAndNotTheName) {
  std::set<std::string> outcomes;
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    World world(seed);
    SimDisk disk(world);
    write(disk, durable_file(disk, "/a", std::string(2 * kDirectAlignment, '-')), "buffered", 0);
    ASSERT_TRUE(disk.open("/new", OpenMode::kCreate));
    Page page('x');
    iovec piece = page.piece();
    for (const char* path : {"/a", "/new"}) {
      uint64_t id = disk.begin_write(*disk.open(path, OpenMode::kDurableWrite), &piece, 1, kDirectAlignment);
      EXPECT_EQ(disk.finish_write(id, &piece, 1), static_cast<int64_t>(kDirectAlignment));
    }
    disk.crash(CrashKind::kPowerLoss);
    EXPECT_EQ(content(disk, "/a").substr(kDirectAlignment), std::string(kDirectAlignment, 'x'));
    outcomes.insert(content(disk, "/a").substr(0, 8));
    outcomes.insert(disk.exists("/new") ? "named" : "unnamed");
  }
  EXPECT_EQ(outcomes, (std::set<std::string>{"--------", "buffered", "named", "unnamed"}));
}

TEST(SimDisk, ACrashTearsADurableWriteAtAnySector) {
  for (CrashKind kind : {CrashKind::kProcessKill, CrashKind::kPowerLoss}) {
    std::set<std::string> outcomes;
    for (uint64_t seed = 1; seed <= 1500; ++seed) {
      World world(seed);
      SimDisk disk(world);
      durable_file(disk, "/a", std::string(kDirectAlignment, '-'));
      Page page('x');
      iovec piece = page.piece();
      disk.begin_write(*disk.open("/a", OpenMode::kDurableWrite), &piece, 1, 0);
      disk.crash(kind);
      std::string left = content(disk, "/a");
      std::string sectors;
      for (size_t at = 0; at < left.size(); at += kBlock) sectors += left[at];
      outcomes.insert(sectors);
    }
    for (const char* wanted : {"--------", "xxxxxxxx", "x-------", "-------x", "xxx-xxxx"})
      EXPECT_TRUE(outcomes.contains(wanted)) << wanted;
  }
}

TEST(SimDisk, RejectsDirectWritesThatAFileSystemWouldReject) {
  World world(1);
  SimDisk disk(world);
  durable_file(disk, "/a", "hello");
  Page page('x');
  iovec piece = page.piece();
  FileFd fd = *disk.open("/a", OpenMode::kDurableWrite);
  EXPECT_DEATH(disk.begin_write(fd, &piece, 1, kBlock), "not aligned");
  disk.faults.no_direct_io = true;
  EXPECT_EQ(disk.open("/a", OpenMode::kDurableWrite).error().code, EINVAL);
}

TEST(SimDisk, WorkThatIsCutShortMakesOnlyItsFirstChanges) {
  World world(1);
  SimDisk disk(world);
  disk.cut_short(2, [&] {
    for (const char* path : {"/a", "/b", "/c"}) (void)disk.make_directory(path);
  });
  EXPECT_EQ(disk.list("/")->size(), 2U);
  EXPECT_FALSE(disk.lost_power());
}

TEST(SimDisk, KillKeepsEverythingAndFreesLocks) {
  World world(1);
  SimDisk disk(world);
  ASSERT_TRUE(disk.lock("/lock"));
  EXPECT_EQ(disk.lock("/lock").error().code, EWOULDBLOCK);
  FileFd fd = *disk.open("/a", OpenMode::kCreate);
  write(disk, fd, "hello", 0);
  disk.crash(CrashKind::kProcessKill);
  EXPECT_EQ(content(disk, "/a"), "hello");
  EXPECT_TRUE(disk.lock("/lock"));
}

TEST(SimDisk, PowerLossKeepsWhatWasSynced) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    World world(seed);
    SimDisk disk(world);
    FileFd fd = durable_file(disk, "/a", "hello");
    write(disk, fd, std::string(5000, 'x'), 5);
    disk.crash(CrashKind::kPowerLoss);
    std::string left = content(disk, "/a");
    // The first block was dirty again, but its old bytes are the same in both states.
    EXPECT_EQ(left.substr(0, 5), "hello") << "seed " << seed;
  }
}

TEST(SimDisk, PowerLossLosesTearsOrKeepsTheRest) {
  std::set<size_t> sizes;
  bool torn = false;
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    World world(seed);
    SimDisk disk(world);
    FileFd fd = durable_file(disk, "/a", "");
    write(disk, fd, std::string(4 * kBlock, 'x'), 0);
    disk.crash(CrashKind::kPowerLoss);
    std::string left = content(disk, "/a");
    sizes.insert(left.size());
    torn |= left.find('x') != std::string::npos && left.find('\0') != std::string::npos;
  }
  EXPECT_TRUE(sizes.contains(0));
  EXPECT_TRUE(sizes.contains(4 * kBlock));
  EXPECT_GT(sizes.size(), 2u);
  EXPECT_TRUE(torn);
}

TEST(SimDisk, NamesNeedASyncOfTheirDirectory) {
  int kept = 0;
  constexpr int kSeeds = 60;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    World world(seed);
    SimDisk disk(world);
    FileFd fd = *disk.open("/new", OpenMode::kCreate);
    ASSERT_TRUE(disk.sync(fd));
    disk.crash(CrashKind::kPowerLoss);
    kept += disk.exists("/new") ? 1 : 0;
  }
  EXPECT_GT(kept, 0);
  EXPECT_LT(kept, kSeeds);
}

TEST(SimDisk, RenameIsWholeOrNot) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    World world(seed);
    SimDisk disk(world);
    (void)durable_file(disk, "/a", "old");
    (void)durable_file(disk, "/a.tmp", "new");
    ASSERT_TRUE(disk.rename("/a.tmp", "/a"));
    disk.crash(CrashKind::kPowerLoss);
    std::string left = content(disk, "/a");
    EXPECT_TRUE(left == "old" || left == "new") << left;
    EXPECT_EQ(disk.exists("/a.tmp"), left == "old");
  }
}

TEST(SimDisk, WriteFileAtomicallyIsAtomicAndLasts) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    World world(seed);
    SimDisk disk(world);
    ASSERT_TRUE(write_file_atomically(disk, "/a", "first"));
    ASSERT_TRUE(write_file_atomically(disk, "/a", "second"));
    disk.crash(CrashKind::kPowerLoss);
    EXPECT_EQ(content(disk, "/a"), "second");
  }
}

TEST(SimDisk, ASyncCoversWhatWasWrittenBeforeItBegan) {
  bool lost = false;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    World world(seed);
    SimDisk disk(world);
    FileFd fd = durable_file(disk, "/a", "");
    write(disk, fd, std::string(kBlock, 'a'), 0);
    SimDisk::Sync sync = disk.begin_sync(fd);
    write(disk, fd, std::string(kBlock, 'b'), kBlock);
    disk.finish_sync(sync);
    disk.crash(CrashKind::kPowerLoss);
    std::string left = content(disk, "/a");
    ASSERT_GE(left.size(), kBlock);
    EXPECT_EQ(left.substr(0, kBlock), std::string(kBlock, 'a'));
    lost |= left.size() == kBlock;
  }
  EXPECT_TRUE(lost) << "the later write was never lost";
}

TEST(SimDisk, SyncsThatEndInAnotherOrderDoNotBringOldBytesBack) {
  World world(1);
  SimDisk disk(world);
  FileFd fd = durable_file(disk, "/a", "");
  write(disk, fd, "old", 0);
  SimDisk::Sync first = disk.begin_sync(fd);
  write(disk, fd, "newer", 0);
  SimDisk::Sync second = disk.begin_sync(fd);
  disk.finish_sync(second);
  disk.finish_sync(first);
  disk.crash(CrashKind::kPowerLoss);
  EXPECT_EQ(content(disk, "/a"), "newer");
}

TEST(SimDisk, AFailedSyncIsNotMadeGoodByTheNext) {
  World world(1);
  SimDisk disk(world);
  FileFd fd = durable_file(disk, "/a", "");
  write(disk, fd, "gone", 0);
  disk.fail_sync(disk.begin_sync(fd));
  ASSERT_TRUE(disk.sync(fd));
  EXPECT_EQ(content(disk, "/a"), "gone") << "still in the page cache";
  disk.crash(CrashKind::kPowerLoss);
  EXPECT_EQ(content(disk, "/a"), "");
}

TEST(SimDisk, EveryDescriptorIsToldOnceOfAFailedSync) {
  World world(1);
  SimDisk disk(world);
  FileFd fd = durable_file(disk, "/a", "");
  FileFd other = *disk.open("/a", OpenMode::kReadWrite);
  FileFd unconcerned = durable_file(disk, "/b", "");
  FileFd first = *disk.open("/a", OpenMode::kReadWrite);
  write(disk, fd, "gone", 0);
  disk.fail_sync(disk.begin_sync(first));
  EXPECT_TRUE(disk.sync(unconcerned));
  EXPECT_TRUE(disk.sync(first)) << "told by the failure";
  for (FileFd each : {fd, other}) {
    EXPECT_FALSE(disk.sync(each));
    EXPECT_TRUE(disk.sync(each));
  }
  EXPECT_TRUE(disk.sync(*disk.open("/a", OpenMode::kReadWrite)));
}

TEST(SimDisk, BlockingSyncsFailToo) {
  World world(1);
  SimDisk disk(world);
  FileFd fd = durable_file(disk, "/a", "");
  write(disk, fd, "gone", 0);
  disk.faults.sync_error = 1.0;
  EXPECT_EQ(disk.sync(fd).error().code, EIO);
  EXPECT_EQ(disk.sync_directory("/").error().code, EIO);
  EXPECT_EQ(disk.sync_paths(std::vector<SyncPath>{{"/a"}}).error().code, EIO);
  EXPECT_EQ(disk.io_errors(), 3u);
  disk.faults.sync_error = 0.0;
  EXPECT_FALSE(disk.sync(fd)) << "the failure through the other descriptor is reported once";
  ASSERT_TRUE(disk.sync(fd));
  disk.crash(CrashKind::kPowerLoss);
  EXPECT_EQ(content(disk, "/a"), "") << "a failed sync is not made good by the next";
  EXPECT_EQ(disk.io_errors(), 0u);
}

TEST(SimDisk, AFullDiskTakesWhatFits) {
  World world(1);
  SimDisk disk(world);
  FileFd fd = durable_file(disk, "/a", "0123456789");
  FileFd other = durable_file(disk, "/b", "0123456789");
  disk.set_space(5);
  auto put = [&](FileFd to, std::string text, uint64_t position) {
    iovec piece{text.data(), text.size()};
    return disk.pwritev(to, &piece, 1, position);
  };
  EXPECT_EQ(put(fd, "over what is there", 0).error().code, ENOSPC);
  EXPECT_EQ(disk.refusals(), 1u);
  EXPECT_EQ(content(disk, "/a"), "over what is th");
  EXPECT_EQ(put(fd, "x", 15).error().code, ENOSPC);
  EXPECT_EQ(disk.open("/c", OpenMode::kCreate).error().code, ENOSPC);
  EXPECT_EQ(disk.make_directory("/d").error().code, ENOSPC);
  EXPECT_TRUE(put(fd, "OVER", 0)) << "needs no more";
  ASSERT_TRUE(disk.truncate(other, 8));
  EXPECT_TRUE(put(fd, "it", 15));
  EXPECT_EQ(disk.space("/")->usable_bytes, 0u);
  ASSERT_TRUE(disk.unlink("/b"));
  EXPECT_TRUE(disk.open("/c", OpenMode::kCreate));
  disk.set_space(std::nullopt);
  EXPECT_TRUE(put(fd, "any number", 100));
}

TEST(SimDisk, AFailedWriteMayHaveDoneAPart) {
  bool some = false;
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    World world(seed);
    SimDisk disk(world);
    FileFd fd = durable_file(disk, "/a", "");
    disk.faults.write_error = 1.0;
    std::string text = "0123456789";
    iovec piece{text.data(), text.size()};
    EXPECT_EQ(disk.pwritev(fd, &piece, 1, 0).error().code, EIO);
    EXPECT_EQ(disk.truncate(fd, 0).error().code, EIO);
    EXPECT_EQ(disk.rename("/a", "/b").error().code, EIO);
    EXPECT_EQ(disk.unlink("/a").error().code, EIO);
    std::string left = content(disk, "/a");
    EXPECT_EQ(left, text.substr(0, left.size()));
    EXPECT_LT(left.size(), text.size());
    some |= !left.empty();
    EXPECT_EQ(world.tally().counts[static_cast<size_t>(Fault::kWriteError)], 4u);
  }
  EXPECT_TRUE(some);
}

TEST(SimDisk, FailedReadsGiveNothing) {
  World world(1);
  SimDisk disk(world);
  FileFd fd = durable_file(disk, "/a", "text");
  disk.faults.read_error = 1.0;
  uint8_t bytes[4] = {};
  EXPECT_EQ(disk.pread(fd, bytes, 0).error().code, EIO);
  EXPECT_EQ(bytes[0], 0);
  EXPECT_EQ(disk.list("/").error().code, EIO);
  disk.faults.read_error = 0.0;
  EXPECT_EQ(content(disk, "/a"), "text");
}

TEST(SimDisk, SyncsOfAFileAndItsDirectoriesCoverNamesAndBytes) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    World world(seed);
    SimDisk disk(world);
    ASSERT_TRUE(disk.make_directory("/d"));
    FileFd fd = *disk.open("/d/a", OpenMode::kCreate);
    write(disk, fd, "kept", 0);
    ASSERT_TRUE(disk.sync_paths(std::vector<SyncPath>{{"/d/a"}, {"/d", true}, {"/", true}}));
    disk.crash(CrashKind::kPowerLoss);
    EXPECT_EQ(content(disk, "/d/a"), "kept");
  }
}

}  // namespace
}  // namespace pelton::sim::disk_test
