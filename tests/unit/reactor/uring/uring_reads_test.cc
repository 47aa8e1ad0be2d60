// Cold reads have a bound of their own. An empty pipe is the disk that takes its time.
#include "reactor/uring/uring_reads.h"

#include <array>
#include <deque>
#include <fstream>
#include <memory>
#include <string>
#include <string_view>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "tests/unit/reactor/backends.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::uring_reads_test {
namespace {

constexpr uint64_t kSecond = 1'000'000'000;

class UringReadsTest : public testing::Test {
 protected:
  UringReadsTest() {
    CHECK(::pipe2(disk_, O_CLOEXEC) == 0);
    std::ofstream(dir_ / "f") << std::string(100'000, 'x');
    file_ = ::open((dir_ / "f").c_str(), O_RDWR | O_CLOEXEC);
    for (uint8_t& byte : bytes_) slow_.emplace_back(waited_.completion()).into = {&byte, 1};
  }
  ~UringReadsTest() override {
    for (int fd : {disk_[0], disk_[1], file_}) ::close(fd);
  }

  void turn(uint64_t ns) {
    ReadyList ready;
    io_->poll(ready, io_->now_ns() + ns);
    while (!ready.empty()) {
      Completion& completion = ready.front();
      ready.pop_front();
      completion.run();
    }
  }
  template <class Done>
  void turn_until(Done done) {
    uint64_t limit = io_->now_ns() + 60 * kSecond;
    while (!done()) {
      ASSERT_LT(io_->now_ns(), limit) << "nothing more happens";
      turn(kSecond / 20);
    }
  }
  void disk_gives(std::string_view bytes) {
    ASSERT_EQ(::write(disk_[1], bytes.data(), bytes.size()), static_cast<ssize_t>(bytes.size()));
  }

  pelton::test::TempDir dir_;
  std::unique_ptr<Io> io_ = test::make_uring({.max_cold_reads = 2});
  int disk_[2];
  int file_;
  std::array<uint8_t, 3> bytes_{};
  test::Results waited_;
  std::deque<ReadOp> slow_;
};

TEST_F(UringReadsTest, WhatIsCachedAndWhatSyncsDoesNotStandInLine) {
  for (ReadOp& op : slow_) io_->read(disk_[0], 0, op);
  test::Results got, synced;
  uint8_t byte = 0;
  ReadOp cached(got.completion());
  cached.into = {&byte, 1};
  Op sync(synced.completion());
  io_->read(file_, 5, cached);
  io_->sync(file_, sync);
  EXPECT_TRUE(got.empty()) << "never inside the call";
  turn_until([&] { return !got.empty() && !synced.empty(); });
  EXPECT_EQ(got.last(), 1);
  EXPECT_EQ(byte, 'x');
  EXPECT_EQ(synced.last(), 0);
  EXPECT_TRUE(waited_.empty());
  disk_gives("abc");
  turn_until([&] { return waited_.list.size() == 3; });
  EXPECT_EQ(bytes_[2], 'c') << "the one in line";
}

TEST_F(UringReadsTest, WriteBackTakesOneWorkerAtMost) {
  EXPECT_TRUE(io_->write_back({file_, 0, 50'000}));
  EXPECT_FALSE(io_->write_back({file_, 50'000, 50'000}));
  // Each ends, also one whose file is gone.
  turn_until([&] { return io_->write_back({-1, 0, 1}); });
  turn_until([&] { return io_->write_back({file_, 50'000, 50'000}); });
}

TEST_F(UringReadsTest, AColdReadDoesNotWaitBehindAnotherDisk) {
  ASSERT_EQ(::fsync(file_), 0);
  ASSERT_EQ(::posix_fadvise(file_, 0, 0, POSIX_FADV_DONTNEED), 0);
  if (io_->cached(file_, 0, 100'000)) GTEST_SKIP() << "impossible here: this file system keeps files in memory";
  io_->read(disk_[0], 0, slow_[0]);
  io_->read(disk_[0], 0, slow_[1]);
  test::Results got;
  uint8_t byte = 0;
  ReadOp cold(got.completion());
  cold.into = {&byte, 1};
  io_->read_ahead(file_, 50'000, 4096);
  io_->read(file_, 5, cold);
  turn_until([&] { return !got.empty(); });
  EXPECT_EQ(byte, 'x');
  EXPECT_TRUE(waited_.empty());
  disk_gives("ab");
  turn_until([&] { return waited_.list.size() == 2; });
}

}  // namespace
}  // namespace pelton::uring_reads_test
