#include "broker/core/common/notices.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kSecond = 1'000'000'000;

}  // namespace

bool RepeatedNotice::may_tell() {
  if (quiet_) {
    ++passed_over_;
    return false;
  }
  quiet_ = true;
  loop_.timers().start(timer_, loop_.now_ns() + kSecond);
  return true;
}

void RepeatedNotice::second_over() {
  quiet_ = false;
  if (passed_over_ == 0) return;
  log_line(level_, fmt::format("{} more {}", std::exchange(passed_over_, 0), more_));
  // A line a second, whatever comes.
  quiet_ = true;
  loop_.timers().start(timer_, loop_.now_ns() + kSecond);
}

Notices::Notices(Loop& loop)
    : suspended(loop, LogLevel::kWarn, "partitions on this shard cannot accept writes"),
      resumed(loop, LogLevel::kInfo, "partitions on this shard accept writes again"),
      failed(loop, LogLevel::kError, "partitions on this shard failed"),
      lost(loop, LogLevel::kError, "partitions on this shard are offline because their log directory is unavailable"),
      cannot_open(loop, LogLevel::kError, "failures to create new partitions on this shard"),
      internal_topic(loop, LogLevel::kError, "failures to create a topic automatically"),
      idle_keys(loop, LogLevel::kInfo, "changes to configuration keys that are stored but ignored"),
      log_level(loop, LogLevel::kInfo, "log level changes") {}

}  // namespace pelton::broker
