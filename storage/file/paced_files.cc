#include "storage/file/paced_files.h"

#include <algorithm>
#include <span>

namespace pelton::storage {

PacedFiles::PacedFiles(Io& io, DiskWork kind, const std::shared_ptr<DiskScheduler>& source,
                       const std::shared_ptr<DiskScheduler>& target)
    : io_(io),
      files_(io.files()),
      reads_(std::make_shared<DiskJob>(source, kind)),
      changes_(source == target ? reads_ : std::make_shared<DiskJob>(target, kind)) {}

void PacedFiles::set_backlog(uint64_t bytes) {
  reads_->set_backlog(bytes, io_.now_ns());
  changes_->set_backlog(bytes, io_.now_ns());
}

uint64_t PacedFiles::await_step(DiskJob& job) {
  job.disk().sample_space(files_, io_.now_ns());
  job.set_pressure(pressure_.load(std::memory_order_relaxed));
  io_.sleep_until(job.next_start_ns(io_.now_ns()));
  return io_.now_ns();
}

template <class Act>
Status PacedFiles::run_whole(DiskOperation operation, Act act) {
  if (!paced(*changes_)) return act();
  const uint64_t began_ns = await_step(*changes_);
  Status outcome = act();
  changes_->record(operation, 0, began_ns, io_.now_ns());
  return outcome;
}

Result<size_t> PacedFiles::read_in_steps(Read read, FileFd fd, MutableBytes into, uint64_t position) {
  if (!paced(*reads_)) return (files_.*read)(fd, into, position);
  size_t done = 0;
  while (done < into.size()) {
    const uint64_t began_ns = await_step(*reads_);
    const size_t length = std::min<uint64_t>(into.size() - done, reads_->step_bytes(DiskOperation::kRead));
    const Result<size_t> got = (files_.*read)(fd, into.subspan(done, length), position + done);
    reads_->record(DiskOperation::kRead, got.value_or(0), began_ns, io_.now_ns());
    if (!got) return got;
    done += *got;
    if (*got < length) break;
  }
  return done;
}

Result<size_t> PacedFiles::pread(FileFd fd, MutableBytes into, uint64_t position) {
  return read_in_steps(&FileSystem::pread, fd, into, position);
}

Result<size_t> PacedFiles::pread_once(FileFd fd, MutableBytes into, uint64_t position) {
  return read_in_steps(&FileSystem::pread_once, fd, into, position);
}

Result<size_t> PacedFiles::pread_uncached(FileFd fd, MutableBytes into, uint64_t position) {
  return read_in_steps(&FileSystem::pread_uncached, fd, into, position);
}

// The kernel writes a folio back as a whole, and a folio can be as large as the write that has created it. Each step
// therefore makes its own write.
Status PacedFiles::pwritev(FileFd fd, const iovec* pieces, int count, uint64_t position) {
  const std::span all(pieces, static_cast<size_t>(count));
  uint64_t bytes = 0;
  for (const iovec& piece : all) bytes += piece.iov_len;
  if (const Status fits = space_limit_.admit(files_, changes_->disk().directory(), bytes); !fits) return fits;
  if (!paced(*changes_)) return files_.pwritev(fd, pieces, count, position);
  for (const iovec& piece : all) {
    for (size_t done = 0; done < piece.iov_len;) {
      const size_t length = std::min<uint64_t>(piece.iov_len - done, changes_->step_bytes(DiskOperation::kWrite));
      const iovec part{static_cast<uint8_t*>(piece.iov_base) + done, length};
      Status wrote = files_.pwritev(fd, &part, 1, position);
      if (wrote) wrote = write_back(fd, position, length);
      if (!wrote) return wrote;
      done += length;
      position += length;
    }
  }
  return {};
}

Status PacedFiles::write_back(FileFd fd, uint64_t position, uint64_t length) {
  for (const uint64_t end = position + length; position < end && paced(*changes_);) {
    const uint64_t began_ns = await_step(*changes_);
    const uint64_t bytes = std::min(end - position, changes_->step_bytes(DiskOperation::kWrite));
    const Status wrote = files_.write_back(fd, position, bytes);
    changes_->record(DiskOperation::kWrite, bytes, began_ns, io_.now_ns());
    if (!wrote) return wrote;
    position += bytes;
  }
  return {};
}

uint64_t PacedFiles::shrink_unlinked(FileFd fd, uint64_t bytes) {
  uint64_t total = 0;
  while (total < bytes && paced(*changes_)) {
    const uint64_t began_ns = await_step(*changes_);
    const uint64_t freed = files_.shrink_unlinked(fd, changes_->step_bytes(DiskOperation::kFree));
    changes_->record(DiskOperation::kFree, freed, began_ns, io_.now_ns());
    if (freed == 0) break;
    total += freed;
  }
  return total;
}

Status PacedFiles::sync(FileFd fd) {
  return run_whole(DiskOperation::kSync, [&] { return files_.sync(fd); });
}

Status PacedFiles::sync_directory(const std::string& path) {
  return run_whole(DiskOperation::kSync, [&] { return files_.sync_directory(path); });
}

Status PacedFiles::unlink(const std::string& path) {
  return run_whole(DiskOperation::kFree, [&] { return files_.unlink(path); });
}

}  // namespace pelton::storage
