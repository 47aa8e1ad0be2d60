#include "reactor/linux/page_cache.h"

#include <algorithm>
#include <array>
#include <cerrno>

#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include "reactor/linux/probe_mappings.h"

namespace pelton {
namespace {

constexpr long kCachestat = 451;  // the same number on every architecture
// Asked of mincore at once: 256 pages, and what a range's begin and end add.
constexpr size_t kPagesAtOnce = 258;

struct Range {
  uint64_t offset;
  uint64_t length;
};

struct Counts {
  uint64_t cached;
  uint64_t dirty;
  uint64_t writeback;
  uint64_t evicted;
  uint64_t recently_evicted;
};

uint64_t page_size() {
  static const auto size = static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  return size;
}

long cachestat(int file, Range range, Counts& counts) {
  return ::syscall(kCachestat, file, &range, &counts, 0);
}

// Without a file the call fails with EBADF where it exists and ENOSYS (or EPERM, in an old seccomp
// filter) where it does not.
bool has_cachestat() {
  Counts counts;
  return cachestat(-1, {0, 1}, counts) == 0 || errno == EBADF;
}

// Pages that the disk is still filling do not count.
bool resident(uint8_t* mapped, size_t size) {
  std::array<unsigned char, kPagesAtOnce> pages;
  for (size_t at = 0; at < size; at += kPagesAtOnce * page_size()) {
    size_t here = std::min(size - at, kPagesAtOnce * page_size());
    if (::mincore(mapped + at, here, pages.data()) != 0) return false;
    auto asked = static_cast<ptrdiff_t>((here + page_size() - 1) / page_size());
    if (!std::all_of(pages.begin(), pages.begin() + asked, [](unsigned char page) { return (page & 1) != 0; }))
      return false;
  }
  return true;
}

bool map_and_ask(int file, uint64_t position, size_t length) {
  uint64_t begin = position / page_size() * page_size();
  size_t size = static_cast<size_t>(position - begin) + length;
  if (size <= probe_mappings::kBytes && begin <= probe_mappings::kBytes - size) {
    if (uint8_t* kept = probe_mappings::for_probe(file)) return resident(kept + begin, size);
  }
  void* mapped = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, file, static_cast<off_t>(begin));
  if (mapped == MAP_FAILED) return false;
  bool all = resident(static_cast<uint8_t*>(mapped), size);
  ::munmap(mapped, size);
  return all;
}

}  // namespace

std::optional<CachedPages> count_cached_pages(int file, uint64_t position, uint64_t length) {
  Counts counts;
  if (cachestat(file, {position, length}, counts) != 0) return std::nullopt;
  return CachedPages{counts.cached, counts.dirty};
}

PageCache::PageCache(bool avoid_cachestat) : cachestat_(!avoid_cachestat && has_cachestat()) {}

bool PageCache::cached(int file, uint64_t position, size_t length) {
  if (length == 0) return true;
  if (!cachestat_) return map_and_ask(file, position, length);
  Counts counts;
  // A stacked file system (overlayfs, FUSE passthrough) keeps its pages in the file below. cachestat finds none of
  // them, but a mapping leads there. cachestat may also be refused for one file.
  if (cachestat(file, {position, length}, counts) != 0 || counts.cached == 0)
    return map_and_ask(file, position, length);
  uint64_t pages = (position + length - 1) / page_size() - position / page_size() + 1;
  // Pages that the disk is still filling count as cached; who sends them waits. They are filled in their order, so
  // the last one tells.
  uint8_t last;
  return counts.cached >= pages && read(file, {&last, 1}, position + length - 1) == 1;
}

int64_t PageCache::read(int file, MutableBytes into, uint64_t position) {
  size_t done = 0;
  while (done < into.size()) {
    iovec piece{into.data() + done, into.size() - done};
    ssize_t got = ::preadv2(file, &piece, 1, static_cast<off_t>(position + done), RWF_NOWAIT);
    if (got < 0 && errno == EOPNOTSUPP) {
      if (!map_and_ask(file, position + done, piece.iov_len)) return -EOPNOTSUPP;
      got = ::preadv(file, &piece, 1, static_cast<off_t>(position + done));
    }
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return -errno;
    if (got == 0) break;
    // A short count: the end of the file, which the next call says, or what is not cached.
    done += static_cast<size_t>(got);
  }
  return static_cast<int64_t>(done);
}

}  // namespace pelton
