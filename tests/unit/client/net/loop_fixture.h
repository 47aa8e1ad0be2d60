// A test fixture that runs a client's event loop on the test's own thread.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>

#include "client/runtime/runtime.h"

namespace pelton::client::test {

class LoopFixture : public testing::Test {
 protected:
  LoopFixture() {
    config_.client_id = "test";
    config_.retry_backoff_ms = config_.reconnect_backoff_ms = 1;
    config_.retry_backoff_max_ms = config_.reconnect_backoff_max_ms = 5;
    runtime_->start("test");
  }

  Loop& loop() { return runtime_->loop(); }

  // Returns false after a deadline that only a fault reaches.
  [[nodiscard]] bool run_until(const std::function<bool()>& condition) {
    auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (!condition()) {
      if (std::chrono::steady_clock::now() > deadline) return false;
      runtime_->poll(std::chrono::milliseconds(2));
    }
    return true;
  }

  detail::ClientConfig config_;
  std::unique_ptr<detail::Runtime> runtime_ = *detail::Runtime::create(config_, /*has_thread=*/false);
};

}  // namespace pelton::client::test
