// LoadedLog carries the state of a log from the worker thread that has read its files to the shard that serves it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "storage/log/core/log_parts.h"

namespace pelton::storage {

// A log that is only being loaded has nothing to report: its errors are returned.
class LoadObserver final : public LogObserver {
 public:
  void on_written() override {}
  void on_synced() override {}
  void on_suspended(SysError /*error*/) override {}
  void on_log_failed(SysError /*error*/) override {}
};

struct LoadedLog {
  struct SegmentInfo {
    int64_t base_offset = 0;
    uint64_t size = 0;
    bool transactions_checked = false;
    std::optional<uint32_t> aborts_checksum;
    std::vector<DamagedSpan> damage;
    std::optional<int64_t> records_end;
  };

  // Takes the state from the worker's log, whose index entries must be in their files.
  void take_from(Log::Parts& log);
  // Moves the state into a log that has no segments. It reads no file.
  void move_into(Log::Parts& log);

  std::vector<SegmentInfo> segments;
  LeaderEpochs epochs;
  ProducerLog producers;
  int64_t log_start_offset = 0;
  LogPosition end;
  int64_t unsynced_roll = -1;
  uint64_t bytes_after_resume_point = 0;
  std::vector<SyncPath> unsynced;  // These files can wait for the next roll or the shutdown.
};

}  // namespace pelton::storage
