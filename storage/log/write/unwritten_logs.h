// UnwrittenLogs adds up the unwritten bytes of one WriteGate's logs, and reports them to the disk's WriteBudget
// (docs/design/disk.md).
//
// A log that makes no progress while its disk does is stuck. It does not count until it advances again, because it
// would otherwise keep the budget full for all other logs.
#pragma once

#include <cstdint>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/loop.h"
#include "storage/file/disk_health.h"
#include "storage/file/write_budget.h"
#include "storage/log/core/writeback_state.h"

namespace pelton::storage {

class UnwrittenLogs {
 public:
  UnwrittenLogs(Loop& loop, WriteBudget& budget, const DiskHealth& health, WriteClass kind)
      : loop_(loop), budget_(budget), health_(health), kind_(kind) {}

  // Returns whether the disk has written nothing for longer than its backlog explains.
  [[nodiscard]] bool is_disk_hung() const;
  // Returns the sum over the logs that are not stuck.
  [[nodiscard]] uint64_t bytes() const { return bytes_; }
  static bool is_stuck(const UnwrittenShare& share) { return share.bytes > 0 && !share.is_linked(); }
  // A decrease counts as progress of the disk if `written` is true.
  void set(UnwrittenShare& share, uint64_t bytes, bool written);
  // Counts bytes that are still on their way, until some log gets that many or they have faded.
  void expect(uint64_t bytes);
  // Call it each millisecond while it returns true. That halves the expected bytes in about 5 ms.
  bool fade_expected();

 private:
  void publish();
  void drop_stuck_logs();

  Loop& loop_;
  WriteBudget& budget_;
  const DiskHealth& health_;
  const WriteClass kind_;

  IntrusiveList<UnwrittenShare> shares_;  // The first one has gone longest without progress.
  uint64_t logs_ = 0;
  uint64_t bytes_ = 0;
  uint64_t expected_bytes_ = 0;
  uint64_t written_bytes_ = 0;  // The budget has yet to learn of these.
  uint64_t published_logs_ = 0;
  uint64_t published_bytes_ = 0;
  Timer check_ = Timer::bind<&UnwrittenLogs::drop_stuck_logs>(this);
};

}  // namespace pelton::storage
