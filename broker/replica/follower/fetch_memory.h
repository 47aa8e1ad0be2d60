// FetchMemory is one shard's part of the budget for the responses of leaders (docs/design/follower.md#memory).
//
// A response stays in its receive buffer until all logs have written their batches. The fetchers of partitions that
// keep up divide 1/2 of the budget, those of copies 1/4, and any fetcher may borrow from the rest. The object must
// outlive the fetchers and the responses.
#pragma once

#include <boost/intrusive_ptr.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <vector>

#include "broker/replica/partition/partition.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::broker {

class FetchMemory;
class RowWriter;

// It is in the list of its fetcher while it has users.
struct HeldResponse : ListHook<HeldResponse> {
  FetchMemory* memory = nullptr;
  size_t users = 0;
  std::shared_ptr<const void> buffer;
  std::vector<std::vector<uint8_t>> gap_markers;  // They replace batches of the buffer.
  int64_t record_bytes = 0;
  bool is_full = false;  // Its MaxBytes may have left partitions without their records.
  int64_t borrowed_bytes = 0;
  uint64_t sequence = 0;     // See FollowerSession::build().
  int64_t requested_ms = 0;  // The fetch was sent at this wall clock time.
  uint64_t received_ns = 0;
};
inline void intrusive_ptr_add_ref(HeldResponse* response) { ++response->users; }
void intrusive_ptr_release(HeldResponse* response);
using ResponseRef = boost::intrusive_ptr<HeldResponse>;

// The batches of one response row, which the log has accepted and not yet written.
struct UnwrittenRow {
  RowWriter* writer = nullptr;
  ResponseRef response;
  CommitWaiter waiter;
};

class FetchMemory {
 public:
  explicit FetchMemory(size_t budget) : quarter_(static_cast<int64_t>(budget / 4)) {}

  [[nodiscard]] int64_t own_bytes(bool copies, int64_t sharers) const { return (copies ? 1 : 2) * quarter_ / sharers; }
  [[nodiscard]] int64_t pool_bytes() const { return quarter_ - borrowed_; }
  ResponseRef take();
  // Replaces the response's loan.
  void lend(HeldResponse& response, int64_t bytes);

  std::list<UnwrittenRow> spare_rows;  // The partitions borrow these, so that an append allocates nothing.

 private:
  friend void intrusive_ptr_release(HeldResponse* response);

  const int64_t quarter_;
  int64_t borrowed_ = 0;
  std::deque<HeldResponse> responses_;
  std::vector<HeldResponse*> unused_;
};

}  // namespace pelton::broker
