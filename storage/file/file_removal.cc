#include "storage/file/file_removal.h"

#include <algorithm>
#include <tuple>

namespace pelton::storage {
namespace {

constexpr int kMaxOperationsPerStep = 64;

}  // namespace

uint64_t FileRemoval::run_step(Io& io, FileSystem& files, DiskJob& job, bool whole) {
  if (whole) {
    if (shrinking_) return close();
    std::ignore = files.unlink(paths_.back());
    paths_.pop_back();
    return 0;
  }
  job.disk().sample_space(files, io.now_ns());
  uint64_t total = 0;
  for (int count = 0; count < kMaxOperationsPerStep && !done() && (count == 0 || !job.step_complete()); ++count) {
    const uint64_t began_ns = io.now_ns();
    const uint64_t step_bytes = job.step_bytes(DiskOperation::kFree);
    const uint64_t freed = shrinking_ ? shrink(files, step_bytes) : unlink_next(files, step_bytes);
    job.record(DiskOperation::kFree, freed, began_ns, io.now_ns());
    total += freed;
  }
  return total;
}

uint64_t FileRemoval::unlink_next(FileSystem& files, uint64_t step_bytes) {
  const std::string path = std::move(paths_.back());
  paths_.pop_back();
  Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kReadWrite);
  if (!files.unlink(path) || !file) return 0;
  size_ = files.size(file->fd()).value_or(0);
  shrinking_.emplace(std::move(*file));
  return size_ > step_bytes ? 0 : close();
}

uint64_t FileRemoval::shrink(FileSystem& files, uint64_t step_bytes) {
  const uint64_t freed = files.shrink_unlinked(shrinking_->fd(), step_bytes);
  size_ -= std::min(size_, freed);
  return freed > 0 ? freed : close();
}

uint64_t FileRemoval::close() {
  shrinking_.reset();
  return std::exchange(size_, 0);
}

}  // namespace pelton::storage
