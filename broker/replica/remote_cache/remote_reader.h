// RemoteReader reads the part of a log that is only in the object store, for the partitions of one shard.
//
// A read never waits. It returns a slice of a cache file, or starts the downloads and returns a RemoteWait. A failure
// is a wait too, which keeps clients from retrying in a tight loop.
//
// No callback of the store may run after its destruction, and the shard's storage must outlive it.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "broker/replica/remote_cache/remote_wait.h"
#include "storage/format/transaction_index.h"
#include "storage/log/core/log.h"

namespace pelton::broker {

class Partition;
struct BrokerShard;
struct RemoteTier;

inline bool is_only_remote(const storage::Log& log, int64_t offset) {
  return offset < log.local_log_start_offset() && offset >= log.log_start_offset();
}

struct RemoteRead {
  int64_t offset = 0;
  storage::LogPosition upper;
  uint32_t max_bytes = 0;
  int64_t last_offset = INT64_MAX;  // The slice ends with the batch that reaches this offset.
  bool first_batch_whole = true;    // This field and the next are those of Log::read.
  bool needed = true;
  bool read_committed = false;
  // The slice goes to a client, so the fetch quota and read-ahead apply. While many files are pinned, the slice has a
  // copy instead of a pin, and its file is valid only until the caller returns to the event loop.
  bool for_client = false;
  uint64_t reader = 0;   // Client reads with the same value have one share of the cache.
  int64_t skip_end = 0;  // See Log::read_for_consumer(). With 0, the reader gets every placeholder.
};

struct RemoteSlice {
  storage::FileSlice slice;
  int64_t next_offset = 0;  // It follows the remote batches of the slice.
  std::vector<storage::AbortedTransaction> aborted;
};

class RemoteReader {
 public:
  RemoteReader(BrokerShard& here, RemoteTier& tier);
  ~RemoteReader();

  // This is a lookup (storage/log/read/cold_read.h). If no remote batch follows the offset, the slice is a local one.
  RemoteResult<RemoteSlice> read(Partition& partition, const RemoteRead& request);
  // A fetch calls this for each partition with remote records, even if it will not read it. The cache keeps the chunks
  // that the reader has yet to pass, and releases the others.
  void note_fetch_offset(Partition& partition, uint64_t reader, int64_t offset);
  // Raises `offset` past remote records that are known to be older than the timestamp. After a wait, call it again.
  RemoteResult<void> skip_older(Partition& partition, int64_t timestamp, int64_t& offset);
  // Raises `timestamp` to the largest that the metadata lists for the remote segments from `offset` on. After a wait,
  // call it again with both values.
  RemoteResult<void> raise_to_largest(Partition& partition, int64_t& timestamp, int64_t& offset);
  // Returns the last offset of the partition in the store, or -1 if none is known.
  [[nodiscard]] int64_t highest_offset(Partition& partition) const;

 private:
  struct Caches;
  class Attempt;

  BrokerShard& here_;
  RemoteTier& tier_;
  std::unique_ptr<Caches> caches_;
};

}  // namespace pelton::broker
