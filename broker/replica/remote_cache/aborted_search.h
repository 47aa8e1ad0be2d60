// AbortedSearch finds the aborted transactions that overlap a range of remote offsets.
//
// A transaction is listed in the segment of its abort marker, so the search continues through later segments, remote
// and local, until an entry shows that all transactions of the range have ended.
#pragma once

#include <cstdint>
#include <map>
#include <tuple>
#include <vector>

#include "broker/replica/remote_cache/index_cache.h"
#include "storage/remote/remote_segments.h"

namespace pelton::broker {

class AbortedSearch {
 public:
  AbortedSearch(IndexCache& indexes, DownloadWaits& waits) : indexes_(indexes), waits_(waits) {}

  // This is a lookup (storage/log/read/cold_read.h).
  RemoteResult<std::vector<storage::AbortedTransaction>> find(Partition& partition,
                                                              const storage::RemoteSegments& segments,
                                                              storage::OffsetRange range);

 private:
  // Moves `offset` to the next remote segment with an abort marker and returns its index, or null if there is none.
  RemoteResult<CachedIndex*> next_index(Partition& partition, const storage::RemoteSegments& segments, int64_t& offset);

  IndexCache& indexes_;
  DownloadWaits& waits_;
  // Long ranges without an abort marker are remembered, so that a fetch does not visit every later segment. The map
  // leads from the replica, its leader epoch and the end of a range to the start of that range.
  std::map<std::tuple<ReplicaKey, int32_t, int64_t>, int64_t> without_aborts_;
};

}  // namespace pelton::broker
