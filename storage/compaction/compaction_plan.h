// CompactionPlan: what a compaction round has to know of its log, whose owner makes it (log_compaction.cc); the round
// itself runs elsewhere.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "reactor/core/file_system.h"
#include "storage/compaction/key_offsets.h"
#include "storage/format/transaction_index.h"

namespace pelton::storage {

struct CompactionPlan {
  struct Source {
    int64_t base_offset = 0;
    uint64_t size = 0;
  };

  FileSystem* files = nullptr;
  std::shared_ptr<const std::string> directory;
  std::vector<Source> segments;  // closed ones from the log's first on
  int64_t dirty_from = 0;        // up to there each key is there once
  int64_t end = 0;               // of the last segment; every transaction that begins before it has ended
  std::vector<AbortedTransaction> aborted;  // of those, which end behind it
  std::vector<int64_t> snapshots;           // of producers, at which offsets
  std::unordered_map<int64_t, int64_t> newest_batches;  // last offset by producer
  int64_t now_ms = 0;
  int64_t delete_retention_ms = 0;
  int32_t index_interval_bytes = 0;
  size_t max_key_bytes = 0;
  uint64_t max_segment_bytes = std::numeric_limits<int32_t>::max();  // no start opens a larger one
  KeyOffsets::Secret secret{};
};

}  // namespace pelton::storage
