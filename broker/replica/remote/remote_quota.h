// RemoteQuota limits the average rate of uploads or of remote fetches for the whole broker. Any shard may use it.
//
// A transfer may start while the earlier ones are paid for, whatever its size. The debt is kept in bytes and has no
// limit, so the rate also holds for large segments, and a new rate applies at once.
#pragma once

#include <cstdint>
#include <mutex>

namespace pelton::broker {

class RemoteQuota {
 public:
  // Returns how long to pause before the next call, at most 1 s, or 0 if a transfer may start.
  [[nodiscard]] uint64_t delay_ns(int64_t bytes_per_second, uint64_t now_ns);
  void record(uint64_t bytes, int64_t bytes_per_second, uint64_t now_ns);

 private:
  void pay(double rate, uint64_t now_ns);

  std::mutex mutex_;  // It is not taken without a limit.
  double debt_bytes_ = 0;
  uint64_t paid_ns_ = 0;
};

struct RemoteQuotas {
  RemoteQuota copy;
  RemoteQuota fetch;
};

}  // namespace pelton::broker
