// The first step of loading a log: finds out whether the log can be opened and what needs repair. It changes no file.
//
// The first batch of every segment is checked for its format. After a clean shutdown, only the end of the last segment
// is read besides. Otherwise every batch from the resume point on, or from the segment of the recovery point, is
// checked for size, magic, CRC and ascending offsets, and so is every earlier segment whose indexes need rebuilding. In
// a replicated log, the end of every segment is read too, in order to find segments that are missing, and damage in
// durable data is recorded in Segment::damage instead of being refused.
//
// A gap between segments is not damage if a .log.deleted file or an .accepted-gap marker explains it. Nor is it if the
// topic is compacted and the broker has inherited logs from Apache Kafka or a single node, because Apache Kafka's
// compaction leaves such gaps. A remaining .index file still reveals a removed segment. If the topic is no longer
// compacted, this applies below its entry in cleaner-offset-checkpoint, and the load writes the markers.
//
// Owner shard: the log's. Blocking.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/log/core/log_parts.h"
#include "storage/log/files/partition_files.h"
#include "storage/log/recovery/recovery.h"

namespace pelton::storage {

struct InspectionRequest {
  LoadOptions load;
  bool epochs_missing = false;  // A clean shutdown is not trusted then.
  // Nothing shows that the log has ever started above `load.log_start_offset`, so earlier segments are missing.
  bool start_unconfirmed = false;
  bool accept_loss = false;  // Every segment is checked, and a refusal comes with the place to cut at.
  // In a tiered log, the records below this offset need no local segment.
  int64_t remote_end = 0;
  // It describes the files. The batches before it are not read, and earlier indexes are trusted as after a shutdown.
  const ResumePoint* resume = nullptr;
  int64_t check_from = 0;  // With `accept_loss`, the segments before the one with this offset are not checked.
};

struct LogCut {
  size_t segment = 0;  // An index into Log::Parts::segments, as are the other size_t values here.
  uint64_t position = 0;
};

struct Inspection {
  std::optional<std::string> refusal;  // Why the log must stay offline, unless the operator accepts the loss.
  int64_t refused_offset = 0;          // The refusal is about the records from this offset on.
  std::optional<size_t> recover_from;  // nullopt: the files are as a clean shutdown leaves them.
  bool resumes = false;                // The recovery of that segment starts at the resume point.
  std::optional<LogCut> cut;           // The valid part of the log ends here, and something follows it.
  int64_t next_offset = 0;
  std::vector<size_t> reindex;                      // Segments before recover_from that need new indexes.
  std::vector<OffsetRange> gaps;                    // The segments with these offsets are missing.
  std::vector<OffsetRange> gap_markers;             // These segments hold only a gap marker.
  std::vector<std::pair<size_t, uint64_t>> padded;  // Closed segments that end in zeros, and their sizes without those.
  // Apache Kafka has left a gap before each of these segments, when the topic was still compacted.
  std::vector<int64_t> after_compacted_gaps;
};

// Removes from `files.deleted` the segments that explain a gap, because their files have to stay.
Result<Inspection> inspect_log(Log::Parts& log, PartitionFiles& files, const InspectionRequest& request);

// Returns the offset after the last batch of the log's files, including the batches that follow damage.
int64_t find_end_of_files(Log::Parts& log, const Inspection& found);

}  // namespace pelton::storage
