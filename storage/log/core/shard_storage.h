// ShardStorage: what the logs of one shard share: the queue of appends written at each turn's end, the
// bounded cache of segment descriptors, and the syncs in flight.
//
// Owner shard: one. Lifetime: outlives the logs of its shard.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "reactor/base/latency.h"
#include "reactor/core/shard.h"
#include "storage/file/byte_budget.h"
#include "storage/file/read_traffic.h"
#include "storage/file/tail_blocks.h"

namespace pelton::storage {

class AppendQueue;       // append_queue.h
class DescriptorCache;   // descriptor_cache.h
class IndexBlockCache;   // index_file.h
class LogCreation;       // log_creation.h
class LogDeletion;       // log_deletion.h
class LookupFiles;       // lookup_files.h
class ProducerBudget;    // producer_budget.h
class ReadWindows;       // read_windows.h
class SyncQueue;         // sync_queue.h

// Counters for metrics and tests.
struct StorageCounters {
  uint64_t writes = 0;         // pwritev calls
  uint64_t bytes_written = 0;
  uint64_t syncs = 0;
  uint64_t file_system_syncs = 0;
  uint64_t journal_writes = 0;
  uint64_t journal_bytes = 0;
  uint64_t deferred_writes = 0;  // Appends that were written off the shard.
  uint64_t log_starts_raised = 0;
  uint64_t producers_rejected = 0;  // It counts the batches of new producers for which the budget had no room.
  uint64_t cold_lookups = 0;   // reads of the disk that a lookup has waited for
  LatencyHistogram sync_times;           // of segment files
  LatencyHistogram file_system_sync_times;
};

struct ShardStorage {
  // max_open_files: descriptors the cache may keep (all logs of the shard together).
  ShardStorage(Shard& shard, size_t max_open_files);
  ShardStorage(Loop& loop, size_t max_open_files);
  // Waits for the syncs and unlinks in flight. Everything else of the shard has ended before.
  ~ShardStorage();

  Loop& loop;
  StorageCounters counters;
  // It has no limit unless the owner replaces it before the first log is created.
  std::shared_ptr<ProducerBudget> producer_budget;
  // The tails of all shards share it. Its limit is 0 unless the owner replaces it before the first append.
  std::shared_ptr<ByteBudget> tail_budget = std::make_shared<ByteBudget>();
  const std::shared_ptr<TailBlocks> tail_blocks = std::make_shared<TailBlocks>();
  // The owner makes all shards share it.
  std::shared_ptr<ReadTraffic> read_traffic = std::make_shared<ReadTraffic>();
  // It counts what slices have copied from the tails of this shard.
  ByteBudget copied_tails{.limit = SIZE_MAX / 2};
  // If it is set, it runs inside the appends and loads that add producers, so it must not change a log.
  std::function<void()> on_producers_added;
  // The shard sets it before it finishes its jobs at shutdown. Long jobs that only a reader needs then do not start.
  std::atomic<bool> closing = false;
  std::unique_ptr<LookupFiles> files;
  std::unique_ptr<IndexBlockCache> index_blocks;
  std::unique_ptr<ReadWindows> windows;
  std::unique_ptr<DescriptorCache> descriptors;
  std::unique_ptr<SyncQueue> syncs;
  std::unique_ptr<LogCreation> creations;
  std::unique_ptr<LogDeletion> deletions;
  std::unique_ptr<AppendQueue> appends;
};

const StorageCounters& counters(const ShardStorage& storage);

}  // namespace pelton::storage
