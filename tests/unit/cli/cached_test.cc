#include "tools/cli/console/cached.h"

#include <gtest/gtest.h>

#include <latch>
#include <thread>

namespace pelton::cli::console {
namespace {

TEST(Cached, InvalidateOutdatesARunningReadWithoutWaiting) {
  std::latch started(1);
  std::latch invalidated(1);
  Cached<int> cached([&](const int* previous) -> client::Expected<int> {
    if (previous != nullptr) return *previous + 1;
    started.count_down();
    invalidated.wait();
    return 1;
  });
  const std::jthread first([&] { EXPECT_FALSE(cached.get().error()); });
  started.wait();
  cached.invalidate();
  invalidated.count_down();
  EXPECT_EQ(**cached.get(), 2);
}

}  // namespace
}  // namespace pelton::cli::console
