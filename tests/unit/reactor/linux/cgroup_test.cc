#include "reactor/linux/cgroup.h"

#include <gtest/gtest.h>
#include <sys/sysmacros.h>

#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "reactor/linux/cpu_losses.h"
#include "reactor/linux/writeback_pressure.h"

namespace pelton {
namespace {

class CgroupTest : public testing::Test {
 protected:
  static constexpr const char* kV2Mount = "30 23 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";

  void SetUp() override { ASSERT_NE(::mkdtemp(root_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(root_); }

  void put(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text;
  }
  void describe(const std::string& cgroups, const std::string& mounts) const {
    put("/proc/self/cgroup", cgroups);
    put("/proc/self/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" + mounts);
  }
  [[nodiscard]] CgroupLimits limits() const { return read_cgroup_limits(root_); }
  [[nodiscard]] CpuLosses losses() const { return read_cpu_losses(root_); }
  void expect_limits(std::optional<double> cpu_quota, std::optional<uint64_t> memory_bytes) const {
    EXPECT_EQ(limits().cpu_quota, cpu_quota);
    EXPECT_EQ(limits().memory_bytes, memory_bytes);
  }
  [[nodiscard]] std::unique_ptr<IoLimitSource> open_io_limits(uint64_t device) const {
    return open_cgroup_io_limits(device, root_);
  }
  // Returns each limit and its counter: the bytes and operations of reads, and then those of writes.
  static std::vector<uint64_t> refreshed(IoLimitSource& source) {
    source.refresh();
    std::vector<uint64_t> values;
    for (const auto& [bytes, operations] : source.read()) {
      values.insert(values.end(), {bytes.per_second, bytes.used, operations.per_second, operations.used});
    }
    return values;
  }
  void link(const std::string& path, const std::string& target) const {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::filesystem::create_directory_symlink(target, root_ + path);
  }

 private:
  std::string root_ = testing::TempDir() + "/cgroup-XXXXXX";
};

TEST_F(CgroupTest, ReadsStealTimeAndThrottlingOfBothVersions) {
  EXPECT_EQ(losses().steal_ns + losses().throttled_ns, 0U);
  put("/proc/stat", "cpu  709513 872045 299734 297101 284187 0 15851 43 0 0\ncpu0 1 2 3 4 5 6 7 8 9 10\n");
  EXPECT_EQ(losses().steal_ns, 430'000'000U);
  describe("0::/pod/broker\n", kV2Mount);
  put("/sys/fs/cgroup/pod/cpu.stat", "usage_usec 900\nnr_throttled 4\nthrottled_usec 70\n");
  put("/sys/fs/cgroup/pod/broker/cpu.stat", "usage_usec 900\nnr_throttled 0\nthrottled_usec 0\n");
  EXPECT_EQ(losses().throttled_ns, 70'000U);
  describe("1:cpu,cpuacct:/broker\n", "31 23 0:27 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu,cpuacct\n");
  put("/sys/fs/cgroup/cpu/broker/cpu.stat", "nr_periods 9\nnr_throttled 4\nthrottled_time 5000\n");
  EXPECT_EQ(losses().throttled_ns, 5000U);
}

TEST_F(CgroupTest, MissingFilesMeanNoLimit) {
  expect_limits({}, {});
  describe("0::/a\n", kV2Mount);
  expect_limits({}, {});
}

TEST_F(CgroupTest, V2InNamespace) {
  describe("0::/\n", kV2Mount);
  put("/sys/fs/cgroup/cpu.max", "150000 100000\n");
  put("/sys/fs/cgroup/memory.max", "134217728\n");
  put("/sys/fs/cgroup/memory.high", "max\n");
  expect_limits(1.5, 134'217'728);
  put("/sys/fs/cgroup/memory.high", "100000000\n");
  expect_limits(1.5, 100'000'000);
}

TEST_F(CgroupTest, V2TakesTheLowestLimitOfAllAncestors) {
  describe("0::/pods/pod:1/broker\n", kV2Mount);
  put("/sys/fs/cgroup/pods/cpu.max", "25000 50000\n");
  put("/sys/fs/cgroup/pods/memory.max", "9000\n");
  put("/sys/fs/cgroup/pods/pod:1/cpu.max", "max 100000\n");
  put("/sys/fs/cgroup/pods/pod:1/memory.max", "5000\n");
  put("/sys/fs/cgroup/pods/pod:1/broker/cpu.max", "400000 100000\n");
  put("/sys/fs/cgroup/pods/pod:1/broker/memory.max", "max\n");
  put("/sys/fs/cgroup/pods/other/memory.max", "1\n");
  expect_limits(0.5, 5000);
  EXPECT_TRUE(limits().memory_stat_path.ends_with("/pods/pod:1/memory.stat"));
}

TEST_F(CgroupTest, IgnoresMountsThatDoNotContainTheProcess) {
  put("/sys/fs/cgroup/memory.max", "5000\n");
  describe("0::/../other\n", kV2Mount);
  expect_limits({}, {});
  describe("0::/docker/abcd\n", "30 23 0:26 /docker/abc /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n");
  expect_limits({}, {});
}

TEST_F(CgroupTest, V1MountedAtTheContainersCgroup) {
  describe("5:cpuset:/docker/a b\n4:cpu,cpuacct:/docker/a b\n3:memory:/docker/a b\n",
           "31 23 0:27 /docker/a\\040b /cg/cpuset ro - cgroup cgroup rw,cpuset\n"
           "32 23 0:28 /docker/a\\040b /cg/cpu,cpuacct ro master:9 - cgroup cgroup rw,cpu,cpuacct\n"
           "33 23 0:29 /docker/a\\040b /cg/my\\040memory ro - cgroup cgroup rw,memory\n");
  put("/cg/cpu,cpuacct/cpu.cfs_period_us", "100000\n");
  put("/cg/cpu,cpuacct/cpu.cfs_quota_us", "-1\n");
  put("/cg/my memory/memory.limit_in_bytes", "9223372036854771712\n");
  expect_limits({}, {});
  put("/cg/cpu,cpuacct/cpu.cfs_quota_us", "200000\n");
  put("/cg/my memory/memory.stat", "cache 1\nhierarchical_memory_limit 7000\nhierarchical_memsw_limit 3\n");
  expect_limits(2.0, 7000);
}

TEST_F(CgroupTest, HybridTakesEachControllerFromItsHierarchy) {
  describe("3:memory:/a\n1:name=systemd:/c\n0::/b\n",
           "30 23 0:26 / /cg/unified rw - cgroup2 cgroup2 rw\n33 23 0:29 / /cg/memory rw - cgroup cgroup rw,memory\n");
  put("/cg/unified/b/cpu.max", "300000 100000\n");
  put("/cg/memory/a/memory.limit_in_bytes", "4096\n");
  put("/cg/memory/b/memory.limit_in_bytes", "1\n");
  expect_limits(3.0, 4096);
}

TEST_F(CgroupTest, MalformedFilesMeanNoLimit) {
  describe("nonsense\n:\n0::/\n", std::string("\n - \n1 2 - cgroup2\n1 2 3 \\ \\9 - cgroup2 a b\n") + kV2Mount);
  for (const char* text : {"", "\n", "0 0", "-5 100", "12x 100", "99999999999999999999999 1"}) {
    put("/sys/fs/cgroup/cpu.max", text);
    put("/sys/fs/cgroup/memory.max", text);
    expect_limits({}, {});
  }
  put("/sys/fs/cgroup/cpu.max", "100000 0\n");
  expect_limits({}, {});
}

TEST_F(CgroupTest, V2PairsTheLowestIoLimitWithTheCounterOfItsCgroup) {
  describe("0::/pod/broker\n", kV2Mount);
  put("/sys/fs/cgroup/pod/io.max", "8:16 rbps=1 wbps=1 riops=1 wiops=1\n8:0 rbps=900 wbps=500 riops=max wiops=max\n");
  put("/sys/fs/cgroup/pod/io.stat", "253:0 8:0 rbytes=10 wbytes=20 rios=30 wios=40 dbytes=50 dios=60\n");
  put("/sys/fs/cgroup/pod/broker/io.max", "8:0 rbps=800 wbps=600 riops=max wiops=70\n");
  put("/sys/fs/cgroup/pod/broker/io.stat", "8:0 rbytes=1 wbytes=2 rios=3 wios=4 dbytes=5 dios=6\n8:16 wios=99\n");
  EXPECT_EQ(refreshed(*open_io_limits(makedev(8, 0))), (std::vector<uint64_t>{800, 1, 0, 0, 500, 20, 70, 10}));
  EXPECT_EQ(refreshed(*open_io_limits(makedev(8, 1))), std::vector<uint64_t>(8));
}

TEST_F(CgroupTest, V1HasOnlyTheIoLimitsOfTheOwnCgroup) {
  describe("7:blkio:/a/b\n0::/\n", std::string("39 23 0:36 / /cg/io rw - cgroup cgroup rw,blkio\n") + kV2Mount);
  put("/cg/io/a/blkio.throttle.read_bps_device", "8:0 5\n");
  put("/cg/io/a/b/blkio.throttle.read_iops_device", "8:16 1\n8:0 300\n");
  put("/cg/io/a/b/blkio.throttle.write_bps_device", "8:0 125000000\n");
  put("/cg/io/a/b/blkio.throttle.write_iops_device", "8:0 400\n");
  put("/cg/io/a/b/blkio.throttle.io_service_bytes", "8:0 Read 10\n8:0 Write 20\n8:0 Discard 30\nTotal 60\n");
  put("/cg/io/a/b/blkio.throttle.io_serviced", "8:0 Read 1\n8:0 Write 2\n8:0 Discard 3\n8:16 Write 9\nTotal 15\n");
  EXPECT_EQ(refreshed(*open_io_limits(makedev(8, 0))), (std::vector<uint64_t>{0, 0, 300, 1, 125'000'000, 20, 400, 5}));
}

TEST_F(CgroupTest, APartitionFollowsTheIoLimitsOfItsDisk) {
  describe("0::/\n", kV2Mount);
  put("/sys/block/sda/dev", "8:0\n");
  put("/sys/block/sda/sda1/partition", "1\n");
  link("/sys/dev/block/8:1", "../../block/sda/sda1");
  const std::unique_ptr<IoLimitSource> source = open_io_limits(makedev(8, 1));
  EXPECT_EQ(refreshed(*source), std::vector<uint64_t>(8));
  put("/sys/fs/cgroup/io.max", "8:0 rbps=max wbps=500 riops=max wiops=max\n");
  EXPECT_EQ(refreshed(*source), (std::vector<uint64_t>{0, 0, 0, 0, 500, 0, 0, 0}));
  put("/sys/fs/cgroup/io.stat", "8:0 wbytes=7\n");
  EXPECT_EQ(source->read()[kIoWrites].bytes.used, 7U);
  for (const char* text : {"", "8:0\n", "8:0 wbps\n", "8:0 wbps=-1\n", "wbps=5\n", "8:00 wbps=5\n"}) {
    put("/sys/fs/cgroup/io.max", text);
    EXPECT_EQ(refreshed(*source), std::vector<uint64_t>(8)) << text;
  }
}

TEST_F(CgroupTest, CountsDirtyPages) {
  EXPECT_EQ(cgroup_dirty_bytes("anon 1\nfile_mapped 2\nfile_dirty 30\nfile_writeback 400\n"), 430U);
  EXPECT_EQ(cgroup_dirty_bytes("cache 1\ndirty 2\nwriteback 3\ntotal_dirty 50\ntotal_writeback 600\n"), 650U);
  EXPECT_EQ(cgroup_dirty_bytes(""), 0U);
}

}  // namespace
}  // namespace pelton
