// IndexCache keeps the parts of remote indexes that the readers of one shard need, in memory.
//
// Of an offset index it keeps the places where chunks can be cut, and of a time index a sample. No public method
// removes an entry, so a pointer stays valid during a read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "broker/replica/remote/remote_budgets.h"
#include "broker/replica/remote_cache/chunk_layout.h"
#include "broker/replica/remote_cache/download_waits.h"
#include "reactor/core/work_budget.h"
#include "storage/format/time_index.h"
#include "storage/format/transaction_index.h"
#include "storage/remote/manifest.h"

namespace pelton::broker {

struct CachedIndex : Download {
  using Download::Download;

  storage::RemoteIndex kind = storage::RemoteIndex::kOffset;  // It selects one of the next three.
  ChunkLayout layout;
  std::vector<storage::TimeIndexEntry> times;
  std::vector<storage::AbortedTransaction> aborted;
  // A copy of this pointer keeps the index in a full cache, for a reader that is inside the segment.
  std::shared_ptr<const void> pin = std::make_shared<char>();
};

class IndexCache {
 public:
  IndexCache(BrokerShard& here, RemoteTier& tier, DownloadWaits& waits, uint32_t piece_bytes)
      : here_(here), tier_(tier), waits_(waits), piece_bytes_(piece_bytes) {}

  // Both start a download if one is needed. prefetch() returns null until the index is ready. A segment of at most
  // `uncut_bytes` becomes one piece, unless its offset index is known already.
  RemoteResult<CachedIndex*> get(const Partition& partition, const storage::RemoteSegment& segment,
                                 storage::RemoteIndex kind, uint64_t uncut_bytes = 0);
  CachedIndex* prefetch(const Partition& partition, const storage::RemoteSegment& segment, storage::RemoteIndex kind,
                        uint64_t uncut_bytes = 0);

 private:
  using Key = std::pair<Uuid, storage::RemoteIndex>;

  CachedIndex* request(const Partition& partition, const storage::RemoteSegment& segment, storage::RemoteIndex kind,
                       uint64_t uncut_bytes, size_t max_queued);
  void start_downloads();
  void on_downloaded(CachedIndex& index, const storage::StoreResult<std::vector<uint8_t>>& bytes);
  void sweep();

  BrokerShard& here_;
  RemoteTier& tier_;
  DownloadWaits& waits_;
  uint32_t piece_bytes_;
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
