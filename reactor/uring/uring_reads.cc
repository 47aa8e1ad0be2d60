#include "reactor/uring/uring_reads.h"

#include <fcntl.h>

#include <algorithm>
#include <utility>

#include "reactor/linux/disk_id.h"
#include "reactor/uring/uring_entry.h"

namespace pelton {

void UringReads::read(FileRange around, uint64_t position, ReadOp& op) {
  op.done.mark_started();
  add({.range = around, .position = position, .into = op.into, .done = &op.done});
}

void UringReads::read_ahead(FileFd file, uint64_t position, uint64_t length) {
  add({.range = {file, position, length}});
}

void UringReads::look_up(const char* path, Op& op) {
  op.done.mark_started();
  add({.path = path, .done = &op.done});
}

void UringReads::add(const Read& read) {
  Disk& disk = disks_[read.path != nullptr ? disk_id_of_path(read.path) : disk_id_of_file(read.range.file)];
  if (read.done == nullptr && disk.waiting.size() >= kMostWaiting) return;
  ++unfinished_;
  if (read.done != nullptr) ++disk.awaited;
  if (disk.running >= most_ || !disk.waiting.empty()) return disk.waiting.push_back(read);
  start(disk, read);
}

Completion* UringReads::ended(uint64_t user_data) {
  Running& slot = uring_target<Running>(user_data);
  --slot.disk->running;
  --unfinished_;
  free_slots_.push_back(&slot);
  if (slot.read.done == nullptr) return nullptr;
  --slot.disk->awaited;
  slot.disk->idle_calls = 0;
  return std::exchange(slot.read.done, nullptr);
}

StalledReads UringReads::stalled(uint32_t calls) {
  StalledReads found;
  const auto add_read = [&](const Read& read) {
    if (read.done != nullptr) found.add(read.range.file, read.path);
  };
  for (auto& [id, disk] : disks_) {
    if (disk.awaited == 0 || ++disk.idle_calls <= calls) continue;
    std::ranges::for_each(disk.waiting, add_read);
    for (const Running& slot : slots_) {
      if (slot.disk == &disk) add_read(slot.read);
    }
  }
  return found;
}

void UringReads::start_waiting() {
  if (unfinished_ == 0) return;
  for (auto& [id, disk] : disks_) {
    while (disk.running < most_ && !disk.waiting.empty()) {
      start(disk, disk.waiting.front());
      disk.waiting.pop_front();
    }
  }
}

// A worker thread does it: the kernel may have to wait for a place in the device's queue.
io_uring_sqe& UringReads::ask_for(const FileRange& range) {
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_fadvise(&sqe, range.file, range.position, static_cast<off_t>(range.length), POSIX_FADV_WILLNEED);
  return sqe;
}

void UringReads::start(Disk& disk, const Read& read) {
  ++disk.running;
  if (free_slots_.empty()) free_slots_.push_back(&slots_.emplace_back());
  Running* slot = free_slots_.back();
  free_slots_.pop_back();
  *slot = {&disk, read};
  uint64_t data = uring_data(slot, UringKind::kRead);
  if (read.done == nullptr) return io_uring_sqe_set_data64(&ask_for(read.range), data);
  if (read.range.length > 0) {
    // The read begins when that has ended, however it has. A link holds within one submission.
    if (io_uring_sq_space_left(&ring_.raw()) < 2) io_uring_submit(&ring_.raw());
    io_uring_sqe& asked = ask_for(read.range);
    io_uring_sqe_set_flags(&asked, IOSQE_IO_HARDLINK);
    io_uring_sqe_set_data64(&asked, static_cast<uint64_t>(UringKind::kIgnored));
  }
  io_uring_sqe& sqe = ring_.next();
  if (read.path != nullptr) {
    io_uring_prep_statx(&sqe, AT_FDCWD, read.path, 0, STATX_BASIC_STATS, &unread_);
  } else {
    auto size = static_cast<unsigned>(read.into.size());
    io_uring_prep_read(&sqe, read.range.file, read.into.data(), size, read.position);
  }
  io_uring_sqe_set_data64(&sqe, data);
}

}  // namespace pelton
