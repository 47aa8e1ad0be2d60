#include "reactor/linux/page_loading.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "reactor/linux/direct_read.h"
#include "reactor/linux/disk_id.h"
#include "reactor/linux/file_gates.h"
#include "reactor/linux/page_cache.h"

namespace pelton::posix {
namespace {

// With pages of 4 KiB, no folio crosses a multiple of this size.
constexpr uint64_t kLoadWindowBytes = uint64_t{2} << 20;
// This replaces the kernel's readahead for a scan in small reads.
constexpr uint64_t kMinLoadBytes = uint64_t{64} << 10;

// Each pause is 1/4 longer than the one before, which bounds the delay that polling adds. The polls are overdue after
// about 20 ms, and end after about 1 minute.
constexpr std::chrono::microseconds kFirstPollPause{40};
constexpr int kOverduePolls = 22;
constexpr int kMaxPolls = 58;

uint64_t load_page_bytes() { return static_cast<uint64_t>(::sysconf(_SC_PAGESIZE)); }

// A mapping of the window that holds a position. It is never accessed, so it causes no fault and no SIGBUS.
class LoadWindow {
 public:
  LoadWindow(int file, uint64_t position)
      : begin_(position / kLoadWindowBytes * kLoadWindowBytes),
        mapping_(::mmap(nullptr, kLoadWindowBytes, PROT_READ, MAP_SHARED, file, static_cast<off_t>(begin_))) {}
  ~LoadWindow() {
    if (mapping_ != MAP_FAILED) ::munmap(mapping_, kLoadWindowBytes);
  }
  LoadWindow(const LoadWindow&) = delete;
  LoadWindow& operator=(const LoadWindow&) = delete;

  [[nodiscard]] uint64_t end() const { return begin_ + kLoadWindowBytes; }

  // Returns the whole run of missing pages around the first page that `wanted` lacks.
  std::optional<PageRun> first_gap(PageRun wanted) {
    if (mapping_ == MAP_FAILED || ::mincore(mapping_, kLoadWindowBytes, pages_.data()) != 0) return std::nullopt;
    const auto missing = [&](size_t page) { return page < pages_.size() && (pages_[page] & 1U) == 0; };
    const size_t last = (wanted.end - 1 - begin_) / page_bytes_;
    size_t first = (wanted.begin - begin_) / page_bytes_;
    while (first <= last && !missing(first)) ++first;
    if (first > last) return std::nullopt;
    size_t after = first;
    while (missing(after)) ++after;
    while (first > 0 && missing(first - 1)) --first;
    return PageRun{begin_ + (first * page_bytes_), begin_ + (after * page_bytes_)};
  }

 private:
  uint64_t begin_;
  void* mapping_;
  uint64_t page_bytes_ = load_page_bytes();
  std::vector<unsigned char> pages_ = std::vector<unsigned char>(kLoadWindowBytes / page_bytes_);
};

// Other threads use the descriptor, so O_DIRECT needs a new one.
Status probe_disk(int file, PageRun run) {
  const int direct = ::open(("/proc/self/fd/" + std::to_string(file)).c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC);
  if (direct < 0) return sys_error(EOPNOTSUPP);
  std::vector<uint8_t> bytes(run.length());
  const Result<size_t> got = read_direct(direct, bytes, run.begin);
  ::close(direct);
  // The file has been truncated meanwhile, so these pages will never arrive.
  if (got && *got == 0) return sys_error(EOPNOTSUPP);
  if (got || got.error().code == EAGAIN) return {};
  return std::unexpected(got.error());
}

// A page whose read has failed stays in the cache, where it looks like one that is still being read, and prevents a new
// request. An eviction removes only the failed page. A direct read then tells whether the wanted bytes were the cause.
Status check_overdue(int file, PageRun gap, PageRun wanted) {
  evict_pages(file, gap);
  const bool in_flight = count_cached_pages(file, wanted.begin, 1).value_or(CachedPages()).cached > 0;
  return in_flight ? Status() : probe_disk(file, wanted);
}

Status load_in_window(int file, LoadWindow& window, PageRun range) {
  std::chrono::microseconds pause = kFirstPollPause;
  for (int polls = 0; polls < kMaxPolls; ++polls, pause += pause / 4) {
    const std::optional<PageRun> gap = window.first_gap(range);
    if (!gap) break;
    range.begin = std::max(range.begin, gap->begin);
    PageRun wanted{range.begin, std::min(range.end, gap->end)};
    if (polls >= kOverduePolls) {
      if (const Status checked = check_overdue(file, *gap, wanted); !checked) return checked;
    }
    if (polls == 0) wanted.end = std::max(range.end, wanted.begin + kMinLoadBytes);
    (void)::posix_fadvise(file, static_cast<off_t>(wanted.begin), static_cast<off_t>(wanted.length()),
                          POSIX_FADV_WILLNEED);
    std::this_thread::sleep_for(pause);
  }
  return {};
}

}  // namespace

std::vector<PageRun> missing_pages(int file, uint64_t position, uint64_t length) {
  struct stat info{};
  if (::fstat(file, &info) != 0 || info.st_size == 0) return {};
  const uint64_t page = load_page_bytes();
  const uint64_t end = std::min(position + length + page - 1, static_cast<uint64_t>(info.st_size) - 1) / page * page;
  std::vector<PageRun> runs;
  for (position -= position % page; position < end;) {
    LoadWindow window(file, position);
    const std::optional<PageRun> gap = window.first_gap({position, std::min(end, window.end())});
    if (gap) runs.push_back({std::max(position, gap->begin), std::min(end, gap->end)});
    position = gap ? gap->end : window.end();
  }
  return runs;
}

// cachestat only counts pages, so a binary search finds the first one that is missing. It finds none on overlayfs.
uint64_t cached_prefix(int file, uint64_t position, uint64_t length) {
  const uint64_t page = load_page_bytes();
  const uint64_t begin = position / page * page;
  const uint64_t pages = (position + length - begin + page - 1) / page;
  const auto count = [&](uint64_t first_pages) {
    return count_cached_pages(file, begin, first_pages * page).value_or(CachedPages()).cached;
  };
  uint64_t most = count(pages);
  if (most >= pages) return length;
  if (most == 0) {
    const std::optional<PageRun> gap = LoadWindow(file, position).first_gap({position, position + 1});
    if (gap) return 0;
    const std::vector<PageRun> missing = missing_pages(file, position, length);
    return missing.empty() ? length : std::max(missing.front().begin, position) - position;
  }
  uint64_t known = 0;
  while (known < most) {
    const uint64_t middle = (known + most + 1) / 2;
    count(middle) >= middle ? known = middle : most = middle - 1;
  }
  return std::max(begin + (known * page), position) - position;
}

// The kernel cuts a request at the device's largest read, so each one continues where the last has ended.
void request_pages(int file, uint64_t position, uint64_t length) {
  constexpr uint64_t kMinRequestBytes = uint64_t{128} << 10;
  for (const uint64_t end = position + length; position < end;) {
    (void)::posix_fadvise(file, static_cast<off_t>(position), static_cast<off_t>(end - position), POSIX_FADV_WILLNEED);
    position += std::max(cached_prefix(file, position, end - position), kMinRequestBytes);
  }
}

void evict_pages(int file, PageRun run) {
  (void)::posix_fadvise(file, static_cast<off_t>(run.begin), static_cast<off_t>(run.length()), POSIX_FADV_DONTNEED);
}

// Each thread calls fstatfs(2) once for a device, because it sums counters of all CPUs, and some versions of XFS make
// it wait for the removal of deleted files.
bool buffered_reads_lock(int file) {
  thread_local std::map<uint64_t, bool> is_xfs;
  const uint64_t device = disk_id_of_file(file);
  // File systems without a block device have the major number 0.
  if (major(device) == 0) return false;
  if (const auto known = is_xfs.find(device); known != is_xfs.end()) return known->second;
  struct statfs kind{};
  if (::fstatfs(file, &kind) != 0) return false;
  if (kind.f_type == XFS_SUPER_MAGIC) enable_file_gates();
  return is_xfs.emplace(device, kind.f_type == XFS_SUPER_MAGIC).first->second;
}

Status load_pages(int file, uint64_t position, uint64_t length) {
  struct stat info{};
  if (::fstat(file, &info) != 0) return {};
  const uint64_t end = std::min(position + length, static_cast<uint64_t>(info.st_size));
  while (position < end) {
    LoadWindow window(file, position);
    const Status loaded = load_in_window(file, window, {position, std::min(end, window.end())});
    if (!loaded) return loaded.error().code == EOPNOTSUPP ? Status() : loaded;
    position = window.end();
  }
  return {};
}

}  // namespace pelton::posix
