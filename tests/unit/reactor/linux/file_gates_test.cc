#include "reactor/linux/file_gates.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "tests/unit/reactor/temp_dir.h"

namespace pelton::posix::file_gates_test {
namespace {

struct FileGatesTest : testing::Test {
  void SetUp() override {
    enable_file_gates();
    file = ::open(path.c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0600);
    ASSERT_GE(file, 0);
  }
  void TearDown() override { ::close(file); }

  test::TempDir directory;
  std::string path = directory / "segment";
  int file = -1;
};

TEST_F(FileGatesTest, NoSendPassesUntilTheLastChangeHasEnded) {
  std::optional<ClosedGate> by_descriptor(std::in_place, file);
  EXPECT_FALSE(GatePass(file).admitted());
  std::optional<ClosedGate> by_name(std::in_place, path.c_str());
  by_descriptor.reset();
  EXPECT_FALSE(GatePass(file).admitted());
  by_name.reset();
  EXPECT_TRUE(GatePass(file).admitted());
}

TEST_F(FileGatesTest, AChangeWaitsForTheSendInProgress) {
  std::optional<GatePass> send(std::in_place, file);
  std::atomic<bool> changed = false;
  std::thread worker([&] {
    const ClosedGate gate(file);
    changed = true;
  });
  while (!changed && GatePass(file).admitted()) std::this_thread::yield();
  EXPECT_FALSE(changed);
  send.reset();
  worker.join();
  EXPECT_TRUE(changed);
}

}  // namespace
}  // namespace pelton::posix::file_gates_test
