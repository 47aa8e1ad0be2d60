#include "broker/security/oauth/key_source.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <deque>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "tests/unit/broker/oauth/rfc_vectors.h"

namespace pelton::broker::oauth::key_source_test {
namespace {

using namespace std::chrono_literals;
using Text = Result<std::string, std::string>;

std::string set_of(std::string_view entries) { return fmt::format(R"({{"keys":[{}]}})", entries); }

// Each load blocks until the test supplies its result.
class Refreshing : public testing::Test {
 protected:
  void start(std::chrono::milliseconds refresh, std::chrono::milliseconds request_interval = 0ms) {
    source_.emplace(KeySource::Options{.name = "test",
                                       .read = [this](const std::stop_token& stop) { return read(stop); },
                                       .refresh = refresh,
                                       .request_interval = request_interval,
                                       .backoff = 0ms,
                                       .max_backoff = 0ms});
    ASSERT_TRUE(source_->start());
  }

  void complete_load(Text text) {
    {
      std::lock_guard lock(mutex_);
      results_.push_back(std::move(text));
    }
    supplied_.notify_one();
    ++loads_;
    auto deadline = std::chrono::steady_clock::now() + 60s;
    while (!source_->has_finished(loads_) && std::chrono::steady_clock::now() < deadline) std::this_thread::yield();
    ASSERT_TRUE(source_->has_finished(loads_));
  }

  size_t key_count() { return source_->current().keys->keys.size(); }

  Text read(const std::stop_token& stop) {
    std::unique_lock lock(mutex_);
    if (!supplied_.wait(lock, stop, [this] { return !results_.empty(); })) return std::unexpected("stopped");
    Text text = std::move(results_.front());
    results_.pop_front();
    return text;
  }

  std::mutex mutex_;
  std::condition_variable_any supplied_;
  std::deque<Text> results_;
  uint64_t loads_ = 0;
  std::optional<KeySource> source_;
};

TEST_F(Refreshing, KeepsThePreviousKeysUntilALoadSucceeds) {
  start(0ms);
  complete_load(std::unexpected("down"));
  EXPECT_EQ(source_->current().keys, nullptr);
  complete_load(set_of(rfc::kEs256.key));
  complete_load(std::unexpected("down"));
  complete_load("<html>");
  complete_load(set_of(rfc::kEs256.key));
  EXPECT_EQ(key_count(), 1U);
  EXPECT_EQ(source_->version(), 1U);
  complete_load(set_of(""));
  EXPECT_EQ(key_count(), 0U);
}

TEST_F(Refreshing, RequestsShareALoadAndAreRateLimited) {
  start(1h, 1h);
  complete_load(set_of(""));
  EXPECT_EQ(source_->request_refresh(), 2U);
  complete_load(set_of(rfc::kEs256.key));
  EXPECT_EQ(key_count(), 1U);
  for (int i = 0; i < 10'000; ++i) {
    ASSERT_EQ(source_->request_refresh(), 3U);
    if (i % 1'000 == 0) std::this_thread::yield();
  }
}

}  // namespace
}  // namespace pelton::broker::oauth::key_source_test
