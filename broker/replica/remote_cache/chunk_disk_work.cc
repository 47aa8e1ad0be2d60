#include "broker/replica/remote_cache/chunk_disk_work.h"

#include <tuple>
#include <utility>

#include "storage/file/lookup_files.h"

namespace pelton::broker {
namespace {

// The steps sleep, so they have a queue that no reader waits for.
constexpr const char* kChunkDiskQueue = "remote-cache-disk";

}  // namespace

ChunkDiskWork::~ChunkDiskWork() { here_.storage.files->work().cancel(kChunkDiskQueue, this); }

void ChunkDiskWork::use_device(uint64_t device) {
  if (disk_ && disk_->device() == device) return;
  disk_ = here_.log_dirs.scheduler_of(device);
  files_ =
      disk_ ? std::make_shared<storage::PacedFiles>(here_.shard.io(), storage::DiskWork::kTiering, disk_) : nullptr;
}

bool ChunkDiskWork::paced() const { return disk_ && disk_->pacing(here_.shard.loop().now_ns()); }

void ChunkDiskWork::set_backlog(uint64_t bytes) {
  if (files_) files_->set_backlog(bytes);
}

void ChunkDiskWork::write_back(std::shared_ptr<ChunkFile> file, Done done) {
  run([chunk = std::move(file)](FileSystem& files) { return files.write_back(chunk->fd(), 0, chunk->size()); },
      std::move(done));
}

void ChunkDiskWork::shrink(std::shared_ptr<ChunkFile> file, Done done) {
  run(
      [chunk = std::move(file)](FileSystem& files) {
        std::ignore = files.shrink_unlinked(chunk->fd(), chunk->size());
        return Status();
      },
      std::move(done));
}

void ChunkDiskWork::run(std::move_only_function<Status(FileSystem&)> work, Done done) {
  busy_ = true;
  here_.storage.files->work().run(
      kChunkDiskQueue, this,
      [files = files_, act = std::move(work)](FileSystem& /*unpaced*/) mutable { return act(*files); },
      [this, then = std::move(done)](Status outcome) mutable {
        busy_ = false;
        if (!here_.stopping) then(outcome);
      });
}

}  // namespace pelton::broker
