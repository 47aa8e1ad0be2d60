// Recovery: from the files of a partition directory to a log that can be read and appended.
//
// Loading has two steps. The inspection (log_inspection.h) only reads. If it finds damage in data that was on stable
// storage, or a batch in an unknown format, the log does not open and keeps its files. Otherwise a torn tail is
// truncated and logged, and indexes, producer state and leader epochs are rebuilt where they are in doubt.
//
// A replicated log opens despite damage between valid batches, and reports it in its findings.
//
// A file named kAcceptLossMarker in the partition's directory lets one load go ahead despite such damage, unless the
// loss is larger than the one that a refusal has reported (storage/segment/loss_marker.h).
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

#include "storage/log/core/log_parts.h"

namespace pelton::storage {

struct LoadOptions {
  bool clean = false;
  int64_t recovery_point = 0;
  int64_t log_start_offset = 0;
  int64_t durable_offset = 0;  // The log must reach this offset, which is not below the recovery point.
  bool sync_failed = false;    // in the run before: what is after the durable offset has to be written again
  // If set, this receives the files of deleted segments, and the caller unlinks them.
  std::vector<std::string>* leftovers = nullptr;
  // The running broker has just cut the log and given it an empty last segment. The state is rebuilt from the recovery
  // point on. Damage in those batches is reported, and never cuts the log.
  bool after_truncation = false;
  LoadFindings* findings = nullptr;  // If set, the load of a replicated log fills it.
  int64_t clean_end = 0;             // The checkpoint shows that the log was compacted up to this offset.
  int32_t max_leader_epoch = INT32_MAX;  // The partition has had no later leader epoch.
  // This is the log's first load in this process. A later one, except after a truncation, ignores the resume point.
  bool at_startup = false;
  // A recovery that would read more than this fails with E2BIG before it begins.
  uint64_t max_scan_bytes = UINT64_MAX;
};

// Fills `parts`, which has its directory and config and nothing else. After an error, which is a message for the
// operator, the load may be repeated with new `parts`, and `parts.failure` has the cause: EBADMSG for damage, or the
// errno of a failed call (see is_transient).
Result<void, std::string> load_log_parts(Log::Parts& parts, const LoadOptions& options);

}  // namespace pelton::storage
