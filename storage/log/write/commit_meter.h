// CommitMeter measures the synced appends of one shard in one log directory for the CommitChoice of their disk, and
// finds each log's share of that load (docs/design/group-commit.md#the-choice).
//
// The shard's DirectorySync owns it.
#pragma once

#include <cstdint>

#include "storage/file/commit_choice.h"
#include "storage/log/core/log.h"

namespace pelton::storage {

class CommitMeter {
 public:
  // Returns whether the log's batches become durable through group commits instead of the journal.
  static bool uses_groups(const Log::Parts& log);

  void note_append(Log::Parts& log, uint64_t bytes);
  void note_journaled(uint64_t bytes) { traffic_.journaled_bytes += bytes; }
  // The logs now have this many bytes that are not durable.
  void set_waiting(uint64_t bytes, uint64_t now_ns);
  [[nodiscard]] uint64_t waiting_bytes() const { return waiting_bytes_; }

 private:
  CommitTraffic traffic_;
  uint64_t reported_ns_ = 0;
  uint64_t waiting_bytes_ = 0;
  uint64_t waiting_since_us_ = 0;
};

}  // namespace pelton::storage
