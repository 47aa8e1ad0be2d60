#include "reactor/linux/file_shrinking.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <optional>

#include "reactor/linux/deferred_discards.h"
#include "reactor/linux/page_cache.h"

namespace pelton::posix {
namespace {

// A cut inside a page or a block would zero the rest of it. Neither is larger than this.
constexpr uint64_t kCutAlignment = uint64_t{64} << 10;

// A file system with a journal would collect the discards of many steps, and issue them at once after its next commit.
constexpr uint64_t kDiscardCommitBytes = uint64_t{2} << 20;

// A folio is aligned to its size, and covers at most as many pages as one page table has entries.
uint64_t largest_folio_bytes() {
  const auto page = static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  return page * (page / sizeof(uint64_t));
}

// A stacked or remote file system does not know all links and openers of a file.
bool knows_all_users(int file) {
  struct statfs kind{};
  return ::fstatfs(file, &kind) == 0 && (kind.f_type == EXT4_SUPER_MAGIC || kind.f_type == XFS_SUPER_MAGIC);
}

// The kernel grants a write lease only if no other descriptor or mapping refers to the file. An open during the lease
// raises SIGIO, which would end the process, so the signal is changed to one that is ignored.
bool is_sole_opener(int file) {
  if (::fcntl(file, F_SETSIG, SIGURG) != 0 || ::fcntl(file, F_SETLEASE, F_WRLCK) != 0) return false;
  return ::fcntl(file, F_SETLEASE, F_UNLCK) == 0;
}

// Truncation zeroes the rest of the cached folio that holds the cut, and a socket may still refer to that folio. The
// kernel evicts no folio that has such a reference, and nobody else can read the file, so an absent one stays absent.
bool evict_folio_at(int file, uint64_t cut) {
  const uint64_t folio = largest_folio_bytes();
  const uint64_t begin = cut / folio * folio;
  const std::optional<CachedPages> around = count_cached_pages(file, begin, folio);
  // The eviction would write dirty pages that are about to be deleted.
  if (!around || around->dirty > 0) return false;
  if (around->cached == 0) return true;
  (void)::posix_fadvise(file, static_cast<off_t>(begin), static_cast<off_t>(folio), POSIX_FADV_DONTNEED);
  const std::optional<CachedPages> left = count_cached_pages(file, cut, 1);
  return left && left->cached == 0;
}

// Such a file has few blocks to free, and XFS would write its data before it shortens it.
bool is_mostly_dirty(int file, uint64_t size) {
  const std::optional<CachedPages> pages = count_cached_pages(file, 0, size);
  return pages && pages->dirty * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE)) > size / 2;
}

// The second sync only flushes, and waits behind the discards, so a step's time includes them. Neither may write the
// pages of a deleted file, and their results do not matter.
void commit_discards(int file, uint64_t size) {
  const std::optional<CachedPages> pages = count_cached_pages(file, 0, size);
  if (pages && pages->dirty == 0 && ::fdatasync(file) == 0) (void)::fdatasync(file);
}

}  // namespace

uint64_t shrink_unlinked(int file, uint64_t bytes, bool avoid_cachestat) {
  struct stat info{};
  if (::fstat(file, &info) != 0 || !S_ISREG(info.st_mode) || info.st_nlink != 0) return 0;
  const auto size = static_cast<uint64_t>(info.st_size);
  uint64_t cut = (size - std::min(size, bytes)) / kCutAlignment * kCutAlignment;
  if (cut == 0 || !knows_all_users(file) || !is_sole_opener(file)) return 0;
  if (cut % largest_folio_bytes() != 0 && (avoid_cachestat || !evict_folio_at(file, cut))) {
    cut -= cut % largest_folio_bytes();
    if (cut == 0 || (!avoid_cachestat && is_mostly_dirty(file, size))) return 0;
  }
  if (::ftruncate(file, static_cast<off_t>(cut)) != 0) return 0;
  const bool commit_is_due = size / kDiscardCommitBytes != cut / kDiscardCommitBytes;
  if (commit_is_due && defers_discards(info.st_dev)) commit_discards(file, cut);
  return size - cut;
}

}  // namespace pelton::posix
