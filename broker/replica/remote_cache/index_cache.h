// IndexCache keeps the parts of remote indexes that the readers of one shard need, in memory.
//
// Of an offset index it keeps one entry per chunk, and of a time index a sample. No public method removes an entry, so
// a pointer stays valid during a read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "broker/replica/remote/remote_budgets.h"
#include "broker/replica/remote_cache/chunk_file.h"
#include "broker/replica/remote_cache/download_waits.h"
#include "reactor/core/work_budget.h"
#include "storage/format/time_index.h"
#include "storage/format/transaction_index.h"
#include "storage/remote/manifest.h"

namespace pelton::broker {

struct CachedIndex : Download {
  struct Cut {
    ChunkBounds bounds;
    // The chunk holds no offset from this one on. An offset index gives only an upper bound, which the first read of
    // the chunk corrects.
    int64_t end_offset = 0;
  };

  using Download::Download;

  storage::RemoteIndex kind = storage::RemoteIndex::kOffset;  // It selects one of the vectors.
  std::vector<Cut> cuts;
  std::vector<storage::TimeIndexEntry> times;
  std::vector<storage::AbortedTransaction> aborted;
};

class IndexCache {
 public:
  IndexCache(BrokerShard& here, RemoteTier& tier, DownloadWaits& waits, uint32_t chunk_bytes)
      : here_(here), tier_(tier), waits_(waits), chunk_bytes_(chunk_bytes) {}

  // Both start a download if one is needed. prefetch() returns null until the index is ready.
  RemoteResult<CachedIndex*> get(const Partition& partition, const storage::RemoteSegment& segment,
                                 storage::RemoteIndex kind);
  CachedIndex* prefetch(const Partition& partition, const storage::RemoteSegment& segment, storage::RemoteIndex kind);

 private:
  using Key = std::pair<Uuid, storage::RemoteIndex>;

  CachedIndex* request(const Partition& partition, const storage::RemoteSegment& segment, storage::RemoteIndex kind,
                       size_t max_queued);
  void start_downloads();
  void on_downloaded(CachedIndex& index, const storage::StoreResult<std::vector<uint8_t>>& bytes);
  void sweep();

  BrokerShard& here_;
  RemoteTier& tier_;
  DownloadWaits& waits_;
  uint32_t chunk_bytes_;
  std::map<Key, CachedIndex> indexes_;
  size_t used_bytes_ = 0;
  Key sweep_from_{};
  IntrusiveList<CachedIndex, Download> queue_;
  size_t queued_ = 0;
  int32_t downloading_ = 0;
  Contribution bytes_{tier_.budgets.index_bytes};
  Timer sweep_timer_ = Timer::bind<&IndexCache::sweep>(this);
  DeferredWork sweeping_ = DeferredWork::bind<&IndexCache::sweep>(this);
};

}  // namespace pelton::broker
