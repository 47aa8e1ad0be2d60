#include "reactor/linux/deferred_discards.h"

#include <gtest/gtest.h>
#include <sys/sysmacros.h>

#include <string_view>

namespace pelton::deferred_discards_test {
namespace {

TEST(DeferredDiscards, OnlyTheOptionOfTheFileSystemOnTheDeviceCounts) {
  constexpr std::string_view kMounts =
      "21 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw,discard\n"
      "22 21 7:1 / /mnt/discard rw,relatime - xfs /dev/loop1 rw,inode64,noquota\n"
      "23 21 7:10 / /mnt/a\\040b rw - xfs /dev/loop10 rw,discard,inode64\n"
      "24 21 7:2 / /mnt/c rw - ext4 /dev/loop2 rw,nodiscard\n";
  EXPECT_TRUE(posix::is_mounted_with_discard(kMounts, makedev(254, 0)));
  EXPECT_FALSE(posix::is_mounted_with_discard(kMounts, makedev(7, 1)));
  EXPECT_TRUE(posix::is_mounted_with_discard(kMounts, makedev(7, 10)));
  EXPECT_FALSE(posix::is_mounted_with_discard(kMounts, makedev(7, 2)));
  EXPECT_FALSE(posix::is_mounted_with_discard(kMounts, makedev(8, 0)));
}

}  // namespace
}  // namespace pelton::deferred_discards_test
