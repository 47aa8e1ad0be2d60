// HeldResponses tracks the receive buffers of one fetcher, which stay until all logs have written their batches.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "broker/replica/partition/partition.h"

namespace pelton::broker {

struct HeldResponse {
  // Returns whether that was the last user.
  bool release();

  std::shared_ptr<const void> buffer;
  size_t users = 0;
  int64_t record_bytes = 0;
  uint64_t sequence = 0;     // See FollowerSession::build().
  int64_t requested_ms = 0;  // The fetch was sent at this wall clock time.
};

class FollowedPartition;

// The batches of one response row, which the log has accepted and not yet written.
struct UnwrittenRow {
  FollowedPartition* partition = nullptr;
  std::shared_ptr<HeldResponse> response;
  CommitWaiter waiter;
};

class HeldResponses {
 public:
  // Returns one without users. The caller limits the number of the others.
  std::shared_ptr<HeldResponse> take();
  [[nodiscard]] size_t count() const;
  [[nodiscard]] int64_t record_bytes() const;

 private:
  std::vector<std::shared_ptr<HeldResponse>> responses_;
};

}  // namespace pelton::broker
