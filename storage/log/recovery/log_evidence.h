// Everything that shows what a log must contain, apart from its batches. load_plan.h draws the conclusions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "storage/file/log_config.h"
#include "storage/format/resume_point.h"
#include "storage/format/tier_marker.h"
#include "storage/log/files/partition_files.h"

namespace pelton::storage {

// What the log directory, the journal and the catalog say about a log.
struct LogClaims {
  bool clean = false;
  int64_t recovery_point = 0;
  int64_t log_start_offset = 0;
  int64_t durable_offset = 0;  // The log must reach this offset, which is not below the recovery point.
  bool sync_failed = false;    // What follows the durable offset has to be written again.
  // The running broker has just cut the log and given it an empty last segment. The state is rebuilt from the recovery
  // point on. Damage in those batches is reported, and never cuts the log.
  bool after_truncation = false;
  int64_t clean_end = 0;  // The checkpoint shows that the log was compacted up to this offset.
  // This is the log's first load in this process. A later one, except after a truncation, ignores the resume point.
  bool at_startup = false;
  bool was_served = false;  // This process has served the log, so no crash lies between these claims and its files.
};

struct Evidence {
  LogClaims claims;
  LogConfig config;
  bool inherited = false;  // Apache Kafka may have written the log.
  bool accepting = false;  // The operator accepts a loss, so no shortcut is trusted.
  PartitionFiles files;
  // Only `pelton-cli log` can lack these facts.
  bool policy_unknown = false;  // The topic may be compacted or tiered, whatever `config` says.
  bool end_unknown = false;     // The log has neither a checkpoint entry nor a durable mark.

  // read_evidence() adds the rest.
  std::optional<std::vector<LeaderEpochEntry>> epochs;  // They are unset if their file is missing or damaged.
  std::string epochs_version;                           // This is the first line of that file.
  std::optional<TierMarker> tier_marker;
  std::map<int64_t, int64_t> reported_gap_starts;  // The key is the end of the gap.
  int64_t point_offset = 0;                        // The resume point shows that the log was durable up to this offset.
  std::optional<ResumePoint> resume;               // It is set if the load may also skip what precedes that point.
  bool is_metadata_log = false;
  bool remembers_records = true;  // See remembers_its_records().
};

// It only reads, and blocks. After an error, `unreadable` has the path of the file.
Result<Evidence> read_evidence(FileSystem& files, const std::string& directory, Evidence known,
                               std::string& unreadable);

}  // namespace pelton::storage
