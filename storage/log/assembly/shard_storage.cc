#include "storage/log/core/shard_storage.h"

#include "storage/file/lookup_files.h"
#include "storage/format/index_file.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/log_creation.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/sync_queue.h"
#include "storage/producer/producer_budget.h"
#include "storage/segment/descriptor_cache.h"
#include "storage/segment/read_windows.h"

namespace pelton::storage {

ShardStorage::ShardStorage(Shard& shard, size_t max_open_files)
    : ShardStorage(shard.loop(), max_open_files) {}

ShardStorage::ShardStorage(Loop& loop_, size_t max_open_files)
    : loop(loop_),
      producer_budget(std::make_shared<ProducerBudget>()),
      files(std::make_unique<LookupFiles>(loop.io())),
      index_blocks(std::make_unique<IndexBlockCache>()),
      windows(std::make_unique<ReadWindows>(loop.io())),
      descriptors(std::make_unique<DescriptorCache>(loop, *files, max_open_files)),
      syncs(std::make_unique<SyncQueue>(loop, *files, counters, max_open_files)),
      creations(std::make_unique<LogCreation>(loop)),
      deletions(std::make_unique<LogDeletion>(loop, *syncs, files->work())),
      appends(std::make_unique<AppendQueue>(loop, *syncs, counters)) {}

// The destructors of the members run completions, which must not release the entries of logs that are gone by now.
ShardStorage::~ShardStorage() {
  closing = true;
  files->work().cancel(this);  // The checks of reads pin segments.
  syncs->abandon_journals();
}

const StorageCounters& counters(const ShardStorage& storage) { return storage.counters; }

}  // namespace pelton::storage
