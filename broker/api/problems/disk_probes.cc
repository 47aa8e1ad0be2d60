#include "broker/api/problems/disk_probes.h"

#include <fmt/format.h>

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "storage/file/disk_health.h"
#include "storage/file/lookup_files.h"
#include "storage/file/open_file.h"

namespace pelton::broker {
namespace {

// statvfs does not show a user's quota or a failed disk.
Status write_unnamed_block(FileSystem& files, const std::string& directory) {
  const Result<storage::OpenFile> file = storage::OpenFile::open(files, directory, OpenMode::kTemporary);
  if (!file) return std::unexpected(file.error());
  std::array<uint8_t, 4096> block{1};
  const iovec piece{block.data(), block.size()};
  return files.pwritev(file->fd(), &piece, 1, 0);
}

}  // namespace

void DiskProbes::probe(Done done) {
  CHECK(!done_, "a probe is already in progress");
  done_ = std::move(done);
  disks_.resize(here_.log_dirs.places().size());
  for (size_t index = 0; index < disks_.size(); ++index) {
    if (disks_[index].hangs) continue;
    disks_[index] = {};
    if (here_.log_dirs.places()[index].online()) start_job(index);
  }
  here_.start_timer(finish_, awaited_.empty() ? 0 : storage::patience::kHung.oldest_ns());
}

void DiskProbes::start_job(size_t index) {
  const storage::LogDir& directory = *here_.log_dirs.places()[index].directory;
  const auto result = std::make_shared<DiskProbe>();
  disks_[index].hangs = true;
  awaited_.push_back(index);
  // The probe must not take space from a released reserve.
  auto work = [result, path = directory.path(), writes = !directory.short_of_space()](FileSystem& files) {
    if (const Result<FileSystemSpace> space = files.space(path)) result->space = *space;
    return writes ? write_unnamed_block(files, path) : Status();
  };
  auto on_done = [this, index, result](const Status& wrote) {
    if (!wrote) result->write_error = wrote.error();
    disks_[index] = *result;
    if (std::erase(awaited_, index) > 0 && awaited_.empty()) here_.start_timer(finish_, 0);
  };
  // In a lane of its own, the job does not wait behind the creation or deletion of many partitions.
  here_.storage.files->work().run(fmt::format("disk-probe-{}", index), nullptr, std::move(work),
                                  lifetime_.guard(std::move(on_done)));
}

void DiskProbes::finish() {
  awaited_.clear();
  // A probe ends in the page cache, so it can succeed while the syncs of the logs hang.
  std::vector<DiskProbe> found = disks_;
  for (size_t index = 0; index < found.size(); ++index) {
    const storage::LogDirs::Place& place = here_.log_dirs.places()[index];
    if (place.online() &&
        place.directory->health().has_stopped(storage::patience::kHung, here_.shard.loop().now_ns())) {
      found[index].hangs = true;
    }
  }
  std::exchange(done_, nullptr)(std::move(found));
}

}  // namespace pelton::broker
