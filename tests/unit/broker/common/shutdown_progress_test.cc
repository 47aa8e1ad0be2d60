#include "broker/core/common/shutdown_progress.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <thread>

namespace pelton::broker::shutdown_progress_test {
namespace {

TEST(ShutdownProgress, ChangesOnlyWithWork) {
  ShutdownProgress progress;
  const uint64_t at_start = progress.reading();
  EXPECT_EQ(progress.reading(), at_start);
  progress.note_step();
  EXPECT_NE(progress.reading(), at_start);

  const ShutdownProgress::BlockingWork work(progress);
  const uint64_t before = progress.reading();
  std::this_thread::sleep_for(std::chrono::milliseconds(1));
  EXPECT_NE(progress.reading(), before);
}

TEST(ShutdownProgress, AThreadThatHangsIsStuck) {
  ShutdownProgress progress;
  std::atomic<bool> started = false;
  std::atomic<bool> released = false;
  std::thread shard([&] {
    const ShutdownProgress::BlockingWork work(progress);
    started = true;
    started.notify_one();
    released.wait(false);
  });
  started.wait(false);
  progress.wait_until_stuck(std::chrono::milliseconds(60), [] {});
  const uint64_t while_stuck = progress.reading();
  released = true;
  released.notify_one();
  shard.join();
  EXPECT_NE(progress.reading(), while_stuck);
}

}  // namespace
}  // namespace pelton::broker::shutdown_progress_test
