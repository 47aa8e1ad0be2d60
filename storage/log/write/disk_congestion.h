// What one shard knows about the delays of the disk that holds one log directory (docs/design/storage.md).
//
// The shard owns the object. An operation may be destroyed while it is tracked.
#pragma once

#include <cstdint>

#include "reactor/base/intrusive_list.h"

namespace pelton::storage {

class DiskCongestion {
 public:
  // A write or sync in flight. The owner calls unlink() when it has ended.
  struct Operation : ListHook<> {
    uint64_t started_ns = 0;
  };

  void track(Operation& operation, uint64_t now_ns) {
    operation.unlink();
    operation.started_ns = now_ns;
    in_flight_.push_back(operation);
  }
  void expect_until(uint64_t until_ns) { congested_until_ns_ = until_ns; }
  // Call if every write waits for the file system's server. The disk then always counts as congested.
  void set_write_through() { write_through_ = true; }

  // Returns whether an operation is overdue. A disk that hangs completes nothing, so it gives no other signal.
  [[nodiscard]] bool stalled(uint64_t now_ns) const {
    return !in_flight_.empty() && now_ns > in_flight_.front().started_ns + kOverdueNs;
  }
  // Returns whether a buffered write may block.
  [[nodiscard]] bool congested(uint64_t now_ns) const {
    return write_through_ || now_ns < congested_until_ns_ || stalled(now_ns);
  }

 private:
  static constexpr uint64_t kOverdueNs = 100'000'000;

  IntrusiveList<Operation> in_flight_;  // The oldest operation comes first.
  uint64_t congested_until_ns_ = 0;
  bool write_through_ = false;
};

}  // namespace pelton::storage
