// Cold reads have a bound of their own. A fill of a full pipe blocks as a read from a slow disk does.
#include <deque>
#include <fstream>
#include <memory>
#include <string>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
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
    block_.resize(static_cast<size_t>(::fcntl(disk_[1], F_GETPIPE_SZ)));
    CHECK(::write(disk_[1], block_.data(), block_.size()) == std::ssize(block_));
    CHECK(::write(other_disk_, "o", 1) == 1);
  }
  ~UringReadsTest() override {
    for (int fd : {disk_[0], disk_[1], file_, other_disk_}) ::close(fd);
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
  void block_reads(int file, int count) {
    while (count-- > 0) io_->fill({disk_[0], disk_[1]}, file, 0, 1, slow_.emplace_back(waited_.completion()));
  }
  void release_reads() { ASSERT_EQ(::read(disk_[0], block_.data(), block_.size()), std::ssize(block_)); }

  pelton::test::TempDir dir_;
  std::unique_ptr<Io> io_ = test::make_uring({.max_cold_reads = 2});
  int disk_[2];
  int file_;
  int other_disk_ = ::memfd_create("other", MFD_CLOEXEC);
  std::string block_;
  test::Results waited_;
  std::deque<Op> slow_;
};

TEST_F(UringReadsTest, WhatIsCachedAndWhatSyncsDoesNotStandInLine) {
  block_reads(file_, 3);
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
  release_reads();
  turn_until([&] { return waited_.list.size() == 3; });
  EXPECT_EQ(waited_.last(), 1) << "the one in line";
}

TEST_F(UringReadsTest, AColdReadDoesNotWaitBehindAnotherDisk) {
  ASSERT_EQ(::fsync(file_), 0);
  ASSERT_EQ(::posix_fadvise(file_, 0, 0, POSIX_FADV_DONTNEED), 0);
  if (io_->cached(file_, 0, 100'000)) GTEST_SKIP() << "impossible here: this file system keeps files in memory";
  block_reads(other_disk_, 2);
  test::Results got;
  uint8_t byte = 0;
  ReadOp cold(got.completion());
  cold.into = {&byte, 1};
  io_->read_ahead(file_, 50'000, 4096);
  io_->read(file_, 5, cold);
  turn_until([&] { return !got.empty(); });
  EXPECT_EQ(byte, 'x');
  EXPECT_TRUE(waited_.empty());
  release_reads();
  turn_until([&] { return waited_.list.size() == 2; });
}

}  // namespace
}  // namespace pelton::uring_reads_test
