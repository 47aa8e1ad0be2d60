#include "storage/file/writeback_barrier.h"

#include <chrono>

namespace pelton::storage {
namespace {

// The writeback of all shards usually takes at most half of this time.
constexpr auto kMaxWritebackWait = std::chrono::milliseconds(50);

}  // namespace

uint64_t WritebackBarrier::enter() {
  const std::scoped_lock lock(mutex_);
  ++writing_;
  return round_;
}

void WritebackBarrier::leave(uint64_t round) {
  std::unique_lock lock(mutex_);
  const auto has_ended = [&] { return round_ != round; };
  if (has_ended() || (--writing_ > 0 && round_ended_.wait_for(lock, kMaxWritebackWait, has_ended))) return;
  ++round_;
  writing_ = 0;
  lock.unlock();
  round_ended_.notify_all();
}

}  // namespace pelton::storage
