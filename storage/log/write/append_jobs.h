// The work of the append path that uses file names. Each function starts one job of DirectoryWork for a log that has
// PendingAppends, and returns at once.
//
// A job owns copies of everything that it writes, so the log may be destroyed meanwhile. The log changes only when the
// job has ended. Its changed files are then recorded for the next sync, and AppendQueue continues with it.
//
// A new segment becomes visible to readers, syncs and retention only when the old one is complete and the new file
// exists. Batches do not wait for index blocks, the transaction index or the leader epochs, which recovery can rebuild.
// Shutdown completes all such work on the shard.
#pragma once

#include "storage/log/core/log.h"

namespace pelton::storage {

// Creates the directory, partition.metadata and the first segment.
void start_creation_job(Log::Parts& log);
// Performs the oldest queued roll: completes the indexes, writes the producer snapshot and creates the next segment.
void start_roll_job(Log::Parts& log);
// Reads the inode and the last page of the active segment into memory.
void start_prefetch_job(Log::Parts& log);
// Returns whether the tail, a full index block, an aborted transaction or a leader epoch is due to be written.
bool has_files_to_save(Log::Parts& log);
// Writes all of those. The log need not have PendingAppends yet, but no such job may be in flight.
void start_save_job(Log::Parts& log);
// Detaches the jobs from a log that is being deleted, and removes the files that a creation in flight leaves.
void abandon_jobs(Log::Parts& log);

}  // namespace pelton::storage
