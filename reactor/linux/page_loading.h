// Brings a range into the page cache without holding the file's lock while the disk works
// (docs/design/storage.md#file-locks).
//
// XFS holds the inode lock during a buffered read or a splice, and every append needs that lock. A thread therefore
// requests missing pages with POSIX_FADV_WILLNEED, polls for them with mincore(2), and only then reads them. A page
// fault would wait without polling, but it holds the process's mmap_lock while it retries a bad sector.
//
// Any thread may call these functions.
#pragma once

#include <cstdint>
#include <vector>

#include "reactor/base/result.h"

namespace pelton::posix {

// A range of a file, in bytes.
struct PageRun {
  uint64_t begin = 0;
  uint64_t end = 0;

  [[nodiscard]] uint64_t length() const { return end - begin; }
};

// Returns the whole pages around a range that are not in the page cache. It omits the page that the next append would
// have to read.
std::vector<PageRun> missing_pages(int file, uint64_t position, uint64_t length);
// Implements FileSystem::cached_prefix. Before Linux 6.5, pages that are being read count as missing.
uint64_t cached_prefix(int file, uint64_t position, uint64_t length);
// Starts to read the missing pages of a range, and does not wait for them.
void request_pages(int file, uint64_t position, uint64_t length);
// Evicts the clean pages of a run that are not in use.
void evict_pages(int file, PageRun run);

// Returns whether the file is on XFS, and then turns the file gates on. It does not ask the server of a FUSE or network
// file system.
bool buffered_reads_lock(int file);

// Blocks until the range is in the page cache, or returns the disk's error. Success is no promise: where the kernel
// refuses a call, the caller's read loads the pages itself.
Status load_pages(int file, uint64_t position, uint64_t length);

}  // namespace pelton::posix
