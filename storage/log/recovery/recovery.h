// Recovery: from the files of a partition directory to a log that can be read and appended.
//
// A load reads the evidence (log_evidence.h), finds the holes (log_inspection.h), and carries out their plan
// (load_plan.h). A log that is refused keeps its files. Otherwise indexes, producer state and leader epochs are rebuilt
// where they are in doubt.
//
// Nothing is synced here: what was read may be in the page cache only. It counts as synced all the same, since
// LogDir::settle() or LogLoad::sync() syncs it before the log is served. The exception is a log that gets a new resume
// point, which must not be durable before the data that it covers.
//
// After an accepted loss, the marker is renamed to <new segment>.accepted-gap, which tells later recoveries that the
// gap is not a new loss. If there is no gap, the marker is deleted.
//
// In a cluster, a last batch that alone has a leader epoch above the partition's is damaged, and is corrected like one
// that is out of order. recovery.cc explains how it would mislead leaders and elections.
//
// It blocks, and may run on a worker thread (log_load.h), so it must not start an operation of Io.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "storage/journal/journal_restore.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/recovery/log_evidence.h"

namespace pelton::storage {

struct LoadOptions {
  LogClaims claims;
  // If set, this receives the files of deleted segments, and the caller unlinks them.
  std::vector<std::string>* leftovers = nullptr;
  const JournaledBatches* tail = nullptr;  // The log that this load replaces has not written these batches.
  LoadFindings* findings = nullptr;      // If set, the load fills it.
  int32_t max_leader_epoch = INT32_MAX;  // The partition has had no later leader epoch.
  // A recovery that would read more than this fails with E2BIG before it begins.
  uint64_t max_scan_bytes = UINT64_MAX;
};

// Fills `parts`, which has its directory and config and nothing else. After an error, which is a message for the
// operator, the load may be repeated with new `parts`, and `parts.failure` has the cause: EBADMSG for damage, or the
// errno of a failed call (see is_transient).
Result<void, std::string> load_log_parts(Log::Parts& parts, const LoadOptions& options);

}  // namespace pelton::storage
