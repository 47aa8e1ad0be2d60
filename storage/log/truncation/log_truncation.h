// LogTruncation is the shard's part of one Log::truncate() or Log::restart_at() (docs/design/storage.md#truncation).
//
// It first waits until nothing of the log is in flight and the commit journal has released its entries. Then it begins
// Activity::kCut, so that no other code touches the files while LogCutter changes them on a worker thread.
//
// The log owns the object. After a failure it stays, because the log's segments no longer describe the files.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "reactor/core/timer_wheel.h"
#include "storage/file/directory_work.h"
#include "storage/log/core/log.h"
#include "storage/log/write/cut_barrier.h"

namespace pelton::storage {

class LogCutter;

struct CutRequest {
  int64_t offset = 0;
  bool restart = false;  // No batch stays, and the log continues at `offset`.
  KeepCut keep = KeepCut::kNothing;
  std::shared_ptr<const RemotePrefix> prefix;  // With it, a restarted log starts before `offset`.
};

class LogTruncation final : CutBarrier::Member {
 public:
  LogTruncation(Log::Parts& log, const CutRequest& request);
  ~LogTruncation() override;
  LogTruncation(const LogTruncation&) = delete;
  LogTruncation& operator=(const LogTruncation&) = delete;

  // Returns whether the files may have changed.
  [[nodiscard]] bool has_begun() const { return phase_ != Phase::kDrain; }
  // Returns whether it waits for a job or for the barrier, and not for a timer.
  [[nodiscard]] bool in_flight() const { return is_linked(); }

 private:
  enum class Phase : uint8_t { kDrain, kPlan, kCut };

  void step();
  void poll_again();
  bool drained();
  void take_files();
  void run(DirectoryWork::Work work);
  bool may_continue(Status outcome);
  void on_worked(Status outcome);
  void on_round_done(Status claims, std::vector<SyncPath> unsynced) override;
  void lower_claims();
  void finish();
  void fail(SysError error);

  Log::Parts& log_;
  CutRequest request_;
  Phase phase_ = Phase::kDrain;
  bool claims_synced_ = false;
  uint64_t began_ns_;
  uint64_t stale_marks_write_ = 0;  // This background write of the durable marks may still carry the old mark.
  std::shared_ptr<LogCutter> cutter_;
  Timer timer_ = Timer::bind<&LogTruncation::step>(this);
};

}  // namespace pelton::storage
