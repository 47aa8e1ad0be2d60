// Checks SharedSync against the kernel. tests/sim/shared_sync_test.cc covers its users and its failures.
#include "storage/file/shared_sync.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <string>
#include <vector>

#include "tests/unit/storage/harness.h"

namespace pelton::storage::shared_sync_test {
namespace {

TEST(SharedSync, AnUnknownFileSystemHasNone) { EXPECT_FALSE(PosixFiles().open_file_system_sync("/proc/self/stat")); }

TEST(SharedSync, ItLeavesShortListsAndPathsThatAreMissingOrElsewhere) {
  const pelton::test::TempDir dir;
  test::write_all(dir / "file", "contents");
  std::filesystem::create_symlink("/proc/self/stat", dir / "link");
  SharedSync shared(dir.path(), PosixFiles().open_file_system_sync(dir / "file"));
  if (!shared.available()) GTEST_SKIP() << "impossible here: " << dir.path() << " is on neither ext4 nor XFS";
  std::vector<std::vector<SyncPath>> lists(2);
  lists[0] = {{.path = dir / "file"}, {.path = dir.path(), .is_directory = true}};
  lists[1] = {{.path = dir / "link"}, {.path = dir / "missing"}};
  EXPECT_FALSE(shared.sync(lists));
  EXPECT_EQ(lists[0].size(), 2U);
  // No amount of dirty data outweighs this many queued paths.
  EXPECT_TRUE(shared.sync(lists, size_t{1} << 30));
  EXPECT_EQ(lists[0].size(), 0U);
  EXPECT_EQ(lists[1].size(), 2U);
}

// The target of a link may hang, so even one on the same file system is not looked at.
TEST(SharedSync, ItCoversManySegmentsButFollowsNoLinkToAPartition) {
  const pelton::test::TempDir dir;
  std::filesystem::create_directories(dir / "data/t-0");
  std::filesystem::create_directory_symlink(dir / "data/t-0", dir / "data/t-1");
  std::filesystem::create_directory_symlink(dir / "data", dir / "root");
  test::write_all(dir / "root/file", "contents");
  SharedSync shared(dir / "root", PosixFiles().open_file_system_sync(dir / "root/file"));
  if (!shared.available()) GTEST_SKIP() << "impossible here: " << dir.path() << " is on neither ext4 nor XFS";
  std::vector<std::vector<SyncPath>> lists(2);
  for (int i = 0; i < 30; ++i) {
    lists[0].push_back({.path = dir / ("root/t-0/" + std::to_string(i) + ".log")});
    test::write_all(lists[0].back().path, "records");
  }
  lists[1] = {{.path = dir / "root/t-1/0.log"}, {.path = dir / "root/t-1", .is_directory = true}};
  EXPECT_TRUE(shared.sync(lists, size_t{1} << 30));
  EXPECT_EQ(lists[0].size(), 0U);
  EXPECT_EQ(lists[1].size(), 2U);
}

}  // namespace
}  // namespace pelton::storage::shared_sync_test
