// Checks SharedSync against the kernel. tests/sim/shared_sync_test.cc covers its users and its failures.
#include "storage/file/shared_sync.h"

#include <gtest/gtest.h>

#include <filesystem>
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
  if (!shared.available()) GTEST_SKIP() << dir.path() << " is on neither ext4 nor XFS";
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

}  // namespace
}  // namespace pelton::storage::shared_sync_test
