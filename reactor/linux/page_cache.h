// PageCache: whether a range of a file is wholly in the page cache, so that sendfile will not wait for
// the disk. Asks cachestat(2) (Linux 6.5) and tries the last byte; where that is missing, where the file system has no
// reads that do not wait (RWF_NOWAIT: FUSE, tmpfs), or when told to, mincore(2) on a mapping of the range, which is
// never touched (see probe_mappings.h). mincore is also asked when cachestat finds no page at all, as it always does
// on overlayfs.
//
// Owner shard: one for each Io. An answer is a guess about the next moment, never a promise.
// mincore tells the truth about files that the process may write; of others it says that all is there.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "reactor/base/bytes.h"

namespace pelton {

struct CachedPages {
  uint64_t cached = 0;
  uint64_t dirty = 0;
};
// Counts the pages of a range with cachestat(2). Returns nullopt where that call is missing or refused.
std::optional<CachedPages> count_cached_pages(int file, uint64_t position, uint64_t length);

class PageCache {
 public:
  explicit PageCache(bool avoid_cachestat);

  bool cached(int file, uint64_t position, size_t length);
  // Reads what is cached: bytes, short at the end of the file; -EAGAIN when some of it is not. Where mincore has
  // to tell, that is -EOPNOTSUPP, and so is a range beyond the file's last page.
  static int64_t read(int file, MutableBytes into, uint64_t position);
  bool uses_cachestat() const { return cachestat_; }

 private:
  bool cachestat_;
};

}  // namespace pelton
