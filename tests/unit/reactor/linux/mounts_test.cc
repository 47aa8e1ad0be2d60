#include "reactor/linux/mounts.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

namespace pelton::mounts_test {
namespace {

class MissingMount : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(::mkdtemp(root_.data()), nullptr);
    mount("");
  }
  void TearDown() override { std::filesystem::remove_all(root_); }

  void put(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text;
  }
  void mount(const std::string& lines) const {
    put("/proc/self/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" + lines);
  }
  [[nodiscard]] std::string missing(const std::string& path) const {
    return describe_missing_mount(path, root_).value_or("");
  }

  std::string root_ = testing::TempDir() + "mounts-XXXXXX";
};

TEST_F(MissingMount, CoversThePathsAtAndBelowItsPoint) {
  put("/etc/fstab", "# A comment\nUUID=1 / ext4 defaults 0 1\n\n/dev/sdb\t/no/my\\040disk/ xfs nofail,noatime 0 2\n");
  const std::string message = "/etc/fstab declares the mount point /no/my disk/, which is not mounted";
  for (const char* path : {"/no/my disk", "/no/my disk/", "/no//my disk/a/b", "/no/other/../my disk/a"}) {
    EXPECT_EQ(missing(path), message) << path;
  }
  EXPECT_EQ(missing("/no/my disk2"), "");
  EXPECT_EQ(missing("/no"), "");
  mount("30 22 8:16 / /no/my\\040disk rw - xfs /dev/sdb rw\n");
  EXPECT_EQ(missing("/no/my disk/a"), "");
}

TEST_F(MissingMount, IgnoresSwapNoautoAndAutomounts) {
  for (const char* line : {"/dev/sdb /no/disk swap sw", "/dev/sdb /no/disk ext4 rw,noauto",
                           "/dev/sdb /no/disk ext4 x-systemd.automount", "/no/disk /no/disk none bind"}) {
    put("/etc/fstab", line);
    EXPECT_EQ(missing("/no/disk/a"), "") << line;
  }
  put("/etc/fstab", "/dev/sdb /no/disk ext4 noauto_da_alloc");
  EXPECT_NE(missing("/no/disk/a"), "");
  mount("30 22 0:40 / /no/disk rw - autofs systemd-1 rw\n");
  EXPECT_EQ(missing("/no/disk/a"), "");
}

TEST_F(MissingMount, IsNotHiddenByTheSandboxOfAService) {
  put("/etc/fstab", "/dev/sdb /no/disk ext4 defaults\n/srv/space /no/bound none bind\n");
  mount("30 22 8:1 /no/disk /no/disk rw - ext4 /dev/sda1 rw\n31 22 8:1 /srv/space /no/bound rw - ext4 /dev/sda1 rw\n");
  EXPECT_NE(missing("/no/disk"), "");
  EXPECT_EQ(missing("/no/bound"), "");
  mount("30 22 8:1 /no/disk /no/disk rw - btrfs /dev/sda1 rw,subvolid=257,subvol=/no/disk\n");
  EXPECT_EQ(missing("/no/disk"), "");
  mount("30 22 8:16 / /no/disk rw - ext4 /dev/sdb rw\n31 30 8:16 / /no/disk rw - ext4 /dev/sdb rw\n");
  EXPECT_EQ(missing("/no/disk"), "");
}

TEST_F(MissingMount, FollowsSymbolicLinks) {
  put("/disk/file", "");
  std::filesystem::create_directory_symlink("disk", root_ + "/link");
  put("/etc/fstab", "/dev/sdb " + root_ + "/disk ext4 defaults");
  EXPECT_NE(missing(root_ + "/link/data"), "");
  put("/etc/fstab", "/dev/sdb " + root_ + "/link ext4 defaults");
  EXPECT_NE(missing(root_ + "/disk/data"), "");
}

TEST_F(MissingMount, ReadsMountUnits) {
  put("/usr/lib/systemd/system/no-tmp.mount", "[Mount]\nWhat=tmpfs\nWhere=/no/tmp\nType=tmpfs\n");
  EXPECT_EQ(missing("/no/tmp/a"), "");
  put("/usr/lib/systemd/system/no-disk.mount", "[Mount]\n#Where=/old\nWhat=/dev/sdb\n Where = /no/disk \r\n");
  EXPECT_TRUE(missing("/no/disk/a").ends_with("no-disk.mount declares the mount point /no/disk, which is not mounted"));
  put("/etc/systemd/system/no-disk.mount", "");
  EXPECT_EQ(missing("/no/disk/a"), "") << "a masked unit";
  put("/etc/systemd/system/no-disk.mount", "[Mount]\nWhere=/no/disk\n");
  EXPECT_NE(missing("/no/disk/a"), "");
  put("/etc/systemd/system/no-disk.automount", "[Automount]\nWhere=/no/disk\n");
  EXPECT_EQ(missing("/no/disk/a"), "");
}

}  // namespace
}  // namespace pelton::mounts_test
