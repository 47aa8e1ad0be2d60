#include "storage/file/disk_job.h"

#include <algorithm>
#include <utility>

#include "storage/file/open_file.h"
#include "storage/file/step_queue.h"

namespace pelton::storage {
namespace {

// If the file cannot be opened, the next sync of a client flushes the cache.
Status flush_disk_cache(FileSystem& files, const DiskScheduler& disk) {
  const Result<OpenFile> file = OpenFile::open(files, disk.flush_file(), OpenMode::kRead);
  return file ? files.sync(file->fd()) : Status();
}

class FetchReads final : public ReadPacer {
 public:
  explicit FetchReads(std::shared_ptr<DiskScheduler> disk) : job_(std::move(disk), DiskWork::kFetch) {}

  // A smaller read, such as that of an index, delays a sync less than the wait for its turn would delay its client.
  [[nodiscard]] bool paces(uint64_t bytes) const override {
    return bytes >= job_.disk().min_step_bytes() / 4 && job_.paced();
  }
  void load(FileSystem& files, const FileRange& range) override { job_.load(files, range); }

 private:
  DiskJob job_;
};

}  // namespace

uint64_t DiskJob::run_step(FileSystem& files, DiskOperation operation, uint64_t wanted_bytes, Step step) {
  disk_->sample_space(files);
  DiskStep granted(kind_, operation, wanted_bytes);
  disk_->begin_step(granted, hurried_);
  const uint64_t bytes = step(granted.bytes, granted.began_ns + granted.limit_ns);
  disk_->end_step(granted, bytes);
  return bytes;
}

// A failed flush may have lost the bytes, so it counts as a failure of their writeback.
Result<uint64_t> DiskJob::write_back_step(FileSystem& files, const FileRange& range,
                                          std::move_only_function<bool()> confirm) {
  disk_->sample_space(files);
  DiskStep step(kind_, DiskOperation::kWrite, range.length);
  disk_->begin_step(step, hurried_);
  if (confirm && !confirm()) {
    disk_->end_step(step, 0);
    return 0;
  }
  // A step that ended inside a page would write that page twice.
  const uint64_t unit = disk_->min_step_bytes() / 2;
  const uint64_t bytes = step.bytes == range.length ? step.bytes : step.bytes - (range.position % unit);
  Status wrote = files.write_back(range.file, range.position, bytes);
  const uint64_t flushed_bytes = wrote && disk_->pacing(disk_->now_ns()) ? disk_->note_unflushed(bytes) : 0;
  const uint64_t written_ns = disk_->now_ns();
  if (flushed_bytes > 0) wrote = flush_disk_cache(files, *disk_);
  disk_->end_step(step, bytes, flushed_bytes, disk_->now_ns() - written_ns);
  if (!wrote) return std::unexpected(wrote.error());
  return bytes;
}

void DiskJob::load(FileSystem& files, const FileRange& range, uint64_t ahead_bytes) {
  const uint64_t end = range.position + range.length;
  Status loaded;
  for (uint64_t position = range.position; position < end && loaded && paced();) {
    position += files.cached_prefix(range.file, position, end - position);
    // Without an error, nothing is missing at the end of the file.
    const uint64_t last = position < end ? std::min(files.size(range.file).value_or(0), end + ahead_bytes) : 0;
    if (position >= last) return;
    position += run_step(files, DiskOperation::kRead, last - position, [&](uint64_t bytes, uint64_t /*until_ns*/) {
      loaded = files.load(range.file, position, bytes);
      return bytes;
    });
  }
}

std::shared_ptr<ReadPacer> make_read_pacer(std::shared_ptr<DiskScheduler> disk) {
  return std::make_shared<FetchReads>(std::move(disk));
}

}  // namespace pelton::storage
