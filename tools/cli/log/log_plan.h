// The result of checking a log directory: what was found, and the changes to files that would repair it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/uuid.h"
#include "storage/segment/segment.h"
#include "tools/cli/log/log_scan.h"

namespace pelton::cli::logs {

struct Finding {
  enum class Kind {
    kLeftover,      // The broker recovers from this by itself, and no acknowledged record is lost.
    kDamage,        // `log repair` cures this.
    kUnrepairable,  // The operator has to act.
  };

  Kind kind = Kind::kDamage;
  std::string file;  // It is relative to the log directory.
  std::string problem;
  std::string remedy;
};

struct Loss {
  int64_t offsets = 0;
  int64_t records = 0;
  uint64_t bytes = 0;
  bool exact = true;  // If this is false, `records` is an upper bound.

  void add(const Loss& other);
  [[nodiscard]] std::string text() const;
};

// The transaction markers that take the place of lost ones, by offset.
using Markers = std::map<int64_t, std::vector<uint8_t>>;

struct SegmentPlan {
  int64_t base_offset = 0;
  std::string source;             // This is the path of the file, and empty if the segment has to be created.
  bool begun_in_journal = false;  // The file is missing, and a replay creates it.
  std::vector<Edit> journal;      // These are the entries of the commit journal that the file lacks.
  std::vector<Hole> holes;        // The positions are those after the journal entries have been written.
  std::vector<HeaderFix> fixes;
  bool removed = false;
  bool reindex = false;

  [[nodiscard]] bool rewritten() const { return !holes.empty() || !fixes.empty() || source.empty(); }
  [[nodiscard]] Outcome<SegmentBytes> replayed() const;
  // Returns the segment with markers and empty batches in the place of its holes, so that no offset is missing.
  [[nodiscard]] Outcome<SegmentBytes> repaired(const Markers& markers, const storage::LeaderEpochs& epochs) const;
};

// Maps paths to their new contents. A file without contents is removed.
using Replacements = std::map<std::string, std::optional<std::string>>;

struct PartitionPlan {
  std::string name;
  std::string path;
  Uuid topic_id;
  std::vector<Finding> findings;
  std::vector<SegmentPlan> segments;
  Markers markers;
  storage::LeaderEpochs epochs;  // The batches that replace lost offsets get their leader epochs from here.
  Replacements replacements;
  // These checkpoint files get another offset for the partition.
  std::vector<std::pair<std::string, int64_t>> checkpoints;
  int64_t proven_end = 0;  // Only the resume point, which a repair removes, shows that the log was durable up to here.
  Loss loss;
  int64_t records = 0;  // These are in valid batches.
  bool needed = false;  // If this is false, the partition is left to the broker's recovery.

  [[nodiscard]] bool has(Finding::Kind kind) const;
  [[nodiscard]] std::string file(int64_t offset, const char* suffix) const {
    return path + "/" + storage::segment_file_name(offset, suffix);
  }
  // Adds a finding about the partition's directory, or about the file at `file_path` in it.
  void note(Finding::Kind kind, const std::string& file_path, std::string problem, std::string remedy);
};

// Returns the offset in the name of a segment's file with this suffix.
std::optional<int64_t> offset_in_name(const std::string& name, const std::string& suffix);

}  // namespace pelton::cli::logs
