#include "storage/file/tail_reserve.h"

#include <algorithm>
#include <tuple>

#include "storage/file/open_file.h"

namespace pelton::storage {
namespace {

// The reserve starts with this size, or with one of this many parts of the budget if that is less, and then doubles.
constexpr uint64_t kFirstTailReserveBytes = uint64_t{4} << 20;
constexpr uint64_t kFirstTailReserveDivisor = 4;
// It takes at most one of this many parts of the free space.
constexpr uint64_t kTailReserveShare = 32;
// One of this many parts of it is for the file system's own needs, and for what other processes take.
constexpr uint64_t kTailReserveSlack = 4;
// A reserve that could not grow tries again after this time.
constexpr uint64_t kTailReserveRetryNs = 1'000'000'000;

uint64_t room_in(uint64_t size) { return size - (size / kTailReserveSlack); }

uint64_t in_blocks(uint64_t bytes) { return bytes / kDirectAlignment * kDirectAlignment; }

}  // namespace

TailReserve::TailReserve(const std::string& directory, const std::string& name)
    : directory_(directory), path_(directory + "/" + name) {}

bool TailReserve::claim_growth(uint64_t now_ns) {
  if (2 * used() < room_.load(std::memory_order_relaxed)) return false;
  uint64_t due_ns = next_growth_ns_.load(std::memory_order_relaxed);
  return now_ns >= due_ns && next_growth_ns_.compare_exchange_strong(due_ns, now_ns + kTailReserveRetryNs);
}

// A cleaning job may have removed the file, so the whole size is allocated each time.
void TailReserve::grow(FileSystem& files, uint64_t budget_bytes) {
  const std::scoped_lock lock(mutex_);
  const Result<FileSystemSpace> space = files.space(directory_);
  if (!space) return;
  const uint64_t first = std::min(kFirstTailReserveBytes, budget_bytes / kFirstTailReserveDivisor);
  const uint64_t needed = budget_bytes * kTailReserveSlack / (kTailReserveSlack - 1);
  const uint64_t share = (space->usable_bytes + size_) / kTailReserveShare;
  const uint64_t wanted = in_blocks(std::min({std::max(first, 2 * size_), needed, share}));
  if (space->usable_bytes > size_) room_ = room_in(size_);
  if (wanted <= size_) return;
  const Result<OpenFile> file = OpenFile::open(files, path_, OpenMode::kCreate);
  if (!file) return;
  if (!files.allocate(file->fd(), wanted)) {
    std::ignore = files.truncate(file->fd(), size_);
    return;
  }
  size_ = wanted;
  room_ = room_in(size_);
  next_growth_ns_ = 0;
}

bool TailReserve::spend(FileSystem& files, uint64_t bytes, bool has_spent) {
  const std::scoped_lock lock(mutex_);
  room_ = 0;
  if (size_ == 0 || (has_spent && size_ < used())) return false;
  const uint64_t rest = in_blocks(size_ - std::min(size_, bytes));
  const Result<OpenFile> file = OpenFile::open(files, path_, OpenMode::kReadWrite);
  if (!file || !files.truncate(file->fd(), rest)) return false;
  size_ = rest;
  return true;
}

void TailReserve::remove(FileSystem& files) {
  const std::scoped_lock lock(mutex_);
  room_ = size_ = 0;
  if (files.exists(path_)) std::ignore = files.unlink(path_);
}

}  // namespace pelton::storage
