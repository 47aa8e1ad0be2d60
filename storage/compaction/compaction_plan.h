// CompactionPlan: what a compaction round has to know of its log, whose owner makes it (log_compaction.cc); the round
// itself runs elsewhere.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "reactor/core/file_system.h"
#include "storage/compaction/key_offsets.h"
#include "storage/format/transaction_index.h"
#include "storage/producer/producer_map.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

struct SegmentSwap;  // segment_swap.h

inline constexpr const char* kCleanedSuffix = ".cleaned";

struct CompactionPlan {
  static constexpr int64_t kNeverMerged = -1;
  struct Source {
    int64_t base_offset = 0;
    uint64_t size = 0;
    int64_t end = 0;          // The base offset of the next segment.
    int64_t merge_class = 0;  // Only segments of the same class are merged.
  };

  std::string path(int64_t base_offset, const char* suffix) const {
    return *directory + "/" + segment_file_name(base_offset, suffix);
  }
  // Segments below the log start are left for retention to delete.
  std::vector<Source> merge_candidates(int64_t clean_end) const {
    std::vector<Source> candidates;
    for (const Source& source : segments) {
      if (source.end > log_start_offset && source.end <= clean_end) candidates.push_back(source);
    }
    return candidates;
  }
  bool begins_epoch(int64_t base_offset) const { return std::ranges::binary_search(epoch_starts, base_offset); }

  FileSystem* files = nullptr;
  std::shared_ptr<FileSystem> owned_files;  // If it is set, it keeps `files` alive for as long as the round.
  std::shared_ptr<const std::string> directory;
  std::vector<Source> segments;  // closed ones from the log's first on
  int64_t dirty_from = 0;        // up to there each key is there once
  int64_t end = 0;               // of the last segment; every transaction that begins before it has ended
  std::vector<AbortedTransaction> aborted;  // of those, which end behind it
  std::vector<int64_t> snapshots;           // of producers, at which offsets
  ProducerMap producers;                    // The header of each producer's newest batch stays.
  int64_t now_ms = 0;
  int64_t delete_retention_ms = 0;
  bool keep_deletions = false;  // Tombstones and markers stay even after their delete horizon.
  int32_t index_interval_bytes = 0;
  size_t max_key_bytes = 0;
  KeyOffsets::Reserve reserve_key_bytes;  // If it is set, the round's thread calls it for more than max_key_bytes.
  uint64_t max_segment_bytes = std::numeric_limits<int32_t>::max();  // no start opens a larger one
  KeyOffsets::Secret secret{};

  std::vector<Source> later_segments;  // They hold the markers of transactions that end after `end`.
  bool merge_only = false;             // The log is not dirty enough to be cleaned.
  std::shared_ptr<SegmentSwap> unfinished_swap;  // If it is set, the round only finishes this swap.
  // The headers of the batches at these offsets stay, because recovery and followers take the epochs from the batches.
  std::vector<int64_t> epoch_starts;
  int64_t log_start_offset = 0;
  int64_t retention_ms = -1;  // It is -1 unless retention deletes the log's segments by time.
  uint32_t segment_bytes = 0;
  uint32_t segment_index_bytes = 0;
  const char* output_suffix = kCleanedSuffix;  // CleanedSegment appends it to the names of its files.
};

}  // namespace pelton::storage
