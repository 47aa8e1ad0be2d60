// DiskScheduler divides the time of one disk among the work that no client waits for, across all shards
// (docs/design/disk-scheduler.md). Each piece of such work uses it through a DiskJob.
//
// It hands out start times, not permits. A step that takes longer than expected therefore delays no other step.
//
// Any thread may call it, and no call blocks except sample_space().
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "reactor/core/file_system.h"

namespace pelton::storage {

enum class DiskWork : uint8_t {
  kWriteback,
  kCheckpoint,
  kDeletion,
  kCompaction,
  kMove,
  kCatchUp,
  kVerification,
  kTiering,
};
// These are label values of metrics, in the order of DiskWork.
inline constexpr std::array<std::string_view, 8> kDiskWorkNames = {
    "writeback", "checkpoint", "deletion", "compaction", "move", "catch_up", "verification", "tiering"};

class DiskScheduler {
 public:
  struct Totals {
    uint64_t backlog_bytes = 0;
    uint64_t busy_ns = 0;  // Steps have taken this long while the disk was paced.
  };

  // `directory` is a log directory on the disk.
  DiskScheduler(std::string directory, uint64_t device) : directory_(std::move(directory)), device_(device) {}

  [[nodiscard]] const std::string& directory() const { return directory_; }
  [[nodiscard]] uint64_t device() const { return device_; }
  // A simulation lowers the smallest step, so that its small files need several. Call it before the first job.
  void set_min_step_bytes(uint64_t bytes) { min_step_bytes_ = bytes; }
  [[nodiscard]] uint64_t min_step_bytes() const { return min_step_bytes_; }

  // Reports that clients wait for syncs on this disk steadily. Work is paced for some seconds after each call.
  void note_waiting_clients(uint64_t now_ns);
  // Reports how long a journal round or a sync has made clients wait.
  void note_client_sync(uint64_t took_ns);
  // Ends the pacing for good, because a shutdown waits for all work.
  void stop_pacing() { stopped_.store(true, std::memory_order_relaxed); }
  // Measures the free space unless that has been done recently. Only a worker thread may call it.
  void sample_space(FileSystem& files, uint64_t now_ns);

  [[nodiscard]] bool pacing(uint64_t now_ns) const {
    return now_ns < pacing_until_ns_.load(std::memory_order_relaxed) && !stopped_.load(std::memory_order_relaxed);
  }
  // Returns the time of a round or a sync that nothing has delayed.
  [[nodiscard]] uint64_t typical_sync_ns() const { return typical_sync_ns_.load(std::memory_order_relaxed); }
  [[nodiscard]] Totals totals(DiskWork kind) const;

 private:
  friend class DiskJob;
  struct Account {
    std::atomic<uint64_t> backlog_bytes{0};
    std::atomic<uint64_t> busy_ns{0};
  };

  // Takes the next `slot_ns` of the disk's time, and returns their start.
  uint64_t reserve(uint64_t now_ns, uint64_t slot_ns);

  const std::string directory_;
  const uint64_t device_;
  uint64_t min_step_bytes_ = uint64_t{128} << 10;
  // Every append reads these two, so they share no cache line with members that change often.
  std::atomic<uint64_t> pacing_until_ns_{0};
  std::atomic<bool> stopped_{false};

  alignas(64) std::atomic<uint64_t> typical_sync_ns_{500'000};
  alignas(64) std::atomic<uint64_t> reserved_until_ns_{0};
  std::atomic<uint64_t> next_space_sample_ns_{0};
  std::atomic<double> space_urgency_{0};
  std::array<Account, kDiskWorkNames.size()> accounts_;
};

}  // namespace pelton::storage
