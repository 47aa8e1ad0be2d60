#include "storage/file/file_removal.h"

#include <algorithm>
#include <string>

namespace pelton::storage {
namespace {

constexpr int kMaxOperationsPerStep = 64;
// The disk idles while the shard starts the next task, so a task runs several steps.
constexpr int kMaxStepsPerRun = 16;
constexpr uint64_t kMaxRunNs = 20'000'000;

}  // namespace

uint64_t FileRemoval::run(FileSystem& files, DiskJob& job) {
  if (!job.paced()) {
    if (shrinking_) return close();
    const std::string path = std::move(paths_.back());
    paths_.pop_back();
    // The size shows the scheduler whether unpaced deletions keep up.
    const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kReadWrite);
    return files.unlink(path) && file ? files.size(file->fd()).value_or(0) : 0;
  }
  const uint64_t until_ns = job.disk().now_ns() + kMaxRunNs;
  uint64_t total = 0;
  for (int steps = 0; steps < kMaxStepsPerRun && !done(); ++steps) {
    total += run_step(files, job);
    if (!job.paced() || job.disk().now_ns() >= until_ns) break;
  }
  return total;
}

// Half of a step counts as a whole, because operations rarely have exactly the size of a step.
uint64_t FileRemoval::run_step(FileSystem& files, DiskJob& job) {
  return job.run_step(files, DiskOperation::kFree, UINT64_MAX, [&](uint64_t step_bytes, uint64_t until_ns) {
    const uint64_t half_ns = until_ns - ((until_ns - std::min(until_ns, job.disk().now_ns())) / 2);
    uint64_t freed = 0;
    for (int count = 0; count < kMaxOperationsPerStep && !done(); ++count) {
      freed += shrinking_ ? shrink(files, step_bytes) : unlink_next(files, step_bytes);
      if (freed >= step_bytes / 2 || job.disk().now_ns() >= half_ns) break;
    }
    return freed;
  });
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
