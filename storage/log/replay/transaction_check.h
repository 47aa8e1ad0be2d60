// Compares a transaction index with the batches of its segment. A wrong index would show aborted records to consumers,
// and make compaction keep them instead of committed ones.
//
// The check is a lookup (cold_read.h) on the log's shard. It leaves long reads to a worker thread and keeps its
// progress in the segment, so a segment that is replaced drops the result.
#pragma once

#include <cstddef>
#include <cstdint>

#include "storage/log/core/log_parts.h"
#include "storage/log/replay/transaction_replay.h"

namespace pelton::storage {

// The checks of one lookup read at most this many bytes of batches on the shard.
inline constexpr uint64_t kTransactionCheckBudget = uint64_t{1} << 20;

// Opens the transaction index of the segment at `index`. If another process wrote it, compares it once with the batch
// headers that no checksum of a resume point covers, and rebuilds it if it is wrong. A segment without the file is
// checked only if `even_without_file` is set and the log has a transactional producer.
//
// The call subtracts what it reads from `budget`. EAGAIN means that the index must not be used yet. A lookup that
// needs a worker's result is repeated when that is ready.
//
// Each shard runs one pass on a file thread at a time for each log directory. A shutdown drops the passes that have not
// started, because they would read whole segments before any log is closed. The check pauses while the active segment
// has queued batches. Readers then get the unchecked index, or KAFKA_STORAGE_ERROR if it is known to be wrong.
Status check_transaction_index(Log::Parts& log, size_t index, bool even_without_file, uint64_t& budget);

}  // namespace pelton::storage
