#include "storage/file/paced_files.h"

#include <algorithm>
#include <span>

namespace pelton::storage {

PacedFiles::PacedFiles(Io& io, DiskWork kind, const std::shared_ptr<DiskScheduler>& source,
                       const std::shared_ptr<DiskScheduler>& target)
    : files_(io.files()), reads_(source, kind), changes_(target, kind), backlog_(source, kind) {}

void PacedFiles::hurry() {
  reads_.set_hurried(true);
  changes_.set_hurried(true);
}

template <class Act>
Status PacedFiles::run_whole(Act act) {
  if (!changes_.paced()) return act();
  Status outcome;
  changes_.run_step(files_, DiskOperation::kSync, 0, [&](uint64_t /*bytes*/, uint64_t /*until_ns*/) {
    outcome = act();
    return uint64_t{0};
  });
  return outcome;
}

// A step may be larger than the reads of a scan, so it takes the place of the kernel's readahead.
Result<size_t> PacedFiles::pread(FileFd fd, MutableBytes into, uint64_t position) {
  reads_.load(files_, {fd, position, into.size()}, reads_.step_bytes(DiskOperation::kRead));
  return files_.pread(fd, into, position);
}

Result<size_t> PacedFiles::read_in_steps(Read read, FileFd fd, MutableBytes into, uint64_t position) {
  if (!reads_.paced()) return (files_.*read)(fd, into, position);
  for (size_t done = 0; done < into.size();) {
    Result<size_t> got;
    const uint64_t length =
        reads_.run_step(files_, DiskOperation::kRead, into.size() - done, [&](uint64_t bytes, uint64_t /*until_ns*/) {
          got = (files_.*read)(fd, into.subspan(done, bytes), position + done);
          return bytes;
        });
    if (!got) return got;
    done += *got;
    if (*got < length) return done;
  }
  return into.size();
}

Result<size_t> PacedFiles::pread_once(FileFd fd, MutableBytes into, uint64_t position) {
  const bool cached = reads_.paced() && files_.cached_prefix(fd, position, into.size()) == into.size();
  return cached ? files_.pread_once(fd, into, position) : read_in_steps(&FileSystem::pread_once, fd, into, position);
}

Result<size_t> PacedFiles::pread_uncached(FileFd fd, MutableBytes into, uint64_t position) {
  return read_in_steps(&FileSystem::pread_uncached, fd, into, position);
}

Status PacedFiles::pwritev(FileFd fd, const iovec* pieces, int count, uint64_t position) {
  const std::span all(pieces, static_cast<size_t>(count));
  uint64_t bytes = 0;
  for (const iovec& piece : all) bytes += piece.iov_len;
  if (const Status fits = space_limit_.admit(files_, changes_.disk().directory(), bytes); !fits) return fits;
  if (!changes_.paced()) return files_.pwritev(fd, pieces, count, position);
  for (const iovec& piece : all) {
    if (const Status wrote = write_piece(fd, piece, position); !wrote) return wrote;
    position += piece.iov_len;
  }
  return {};
}

// The kernel writes a folio back as a whole, and a folio can be as large as the write that has created it. No write is
// therefore larger than a step. The file's sync takes the rest of less than a step.
Status PacedFiles::write_piece(FileFd fd, const iovec& piece, uint64_t position) {
  if (dirty_.file != fd || dirty_.position + dirty_.length != position) dirty_ = {fd, position, 0};
  const uint64_t unit = changes_.disk().min_step_bytes() / 2;
  for (uint64_t done = 0; done < piece.iov_len;) {
    const uint64_t step_bytes = changes_.step_bytes(DiskOperation::kWrite);
    const uint64_t length = std::min(piece.iov_len - done, step_bytes - ((position + done) % unit));
    const iovec part{static_cast<uint8_t*>(piece.iov_base) + done, length};
    if (const Status wrote = files_.pwritev(fd, &part, 1, position + done); !wrote) return wrote;
    done += length;
    dirty_.length += length;
    while (dirty_.length + unit > changes_.step_bytes(DiskOperation::kWrite) && changes_.paced()) {
      const Result<uint64_t> wrote = changes_.write_back_step(files_, dirty_);
      if (!wrote) return std::unexpected(wrote.error());
      dirty_ = {fd, dirty_.position + *wrote, dirty_.length - *wrote};
    }
  }
  return {};
}

Status PacedFiles::write_back(FileFd fd, uint64_t position, uint64_t length) {
  for (uint64_t done = 0; done < length && changes_.paced();) {
    const Result<uint64_t> wrote = changes_.write_back_step(files_, {fd, position + done, length - done});
    if (!wrote) return std::unexpected(wrote.error());
    done += *wrote;
  }
  return {};
}

uint64_t PacedFiles::shrink_unlinked(FileFd fd, uint64_t bytes) {
  const auto shrink = [&](uint64_t step_bytes, uint64_t /*until_ns*/) {
    return files_.shrink_unlinked(fd, step_bytes);
  };
  uint64_t total = 0;
  while (total < bytes && changes_.paced()) {
    const uint64_t freed = changes_.run_step(files_, DiskOperation::kFree, UINT64_MAX, shrink);
    if (freed == 0) break;
    total += freed;
  }
  return total;
}

Status PacedFiles::sync(FileFd fd) {
  if (dirty_.file == fd) dirty_ = {};
  return run_whole([&] { return files_.sync(fd); });
}

Status PacedFiles::sync_directory(const std::string& path) {
  return run_whole([&] { return files_.sync_directory(path); });
}

Status PacedFiles::unlink(const std::string& path) {
  if (!changes_.paced() || !files_.exists(path)) return files_.unlink(path);
  return run_whole([&] { return files_.unlink(path); });
}

void PacedFiles::close(FileFd fd) {
  if (dirty_.file == fd) dirty_ = {};
  files_.close(fd);
}

}  // namespace pelton::storage
