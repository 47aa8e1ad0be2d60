// UringReads: the reads of files, and of their inodes, that may wait for the disk, so many at a time, in line after
// that. Each may take one of the kernel's file workers for as long as the disk takes; syncs and unlinks need the same
// workers, and must not wait behind readers of a slow disk. Each disk has its own limit and its own queue.
//
// Owner: one UringIo. Bounds: whoever sends or looks something up has one read in the line; hints beyond kMostWaiting
// are left out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include <sys/stat.h>

#include "reactor/core/io.h"
#include "reactor/uring/uring_ring.h"

namespace pelton {

class UringReads {
 public:
  static constexpr size_t kMostWaiting = 1024;

  UringReads(UringRing& ring, uint32_t most) : ring_(ring), most_(most) {}
  UringReads(const UringReads&) = delete;
  UringReads& operator=(const UringReads&) = delete;

  // A read might have to wait for others.
  bool full() const { return unfinished_ >= most_; }
  // `around`: what is asked for before it; empty for nothing.
  void read(FileRange around, uint64_t position, ReadOp& op);
  void read_ahead(FileFd file, uint64_t position, uint64_t length);
  void look_up(const char* path, Op& op);
  // One has ended; the next in line begins with start_waiting(), which is not for the middle of a drain.
  // Returns the completion of the read, or null for a hint.
  Completion* ended(uint64_t user_data);
  void start_waiting();
  StalledReads stalled(uint32_t calls);

 private:
  struct Read {
    FileRange range;              // of a hint, or asked for before the read
    uint64_t position = 0;
    MutableBytes into;
    const char* path = nullptr;   // what is looked up, instead of a file that is read
    Completion* done = nullptr;   // null: a hint, whose file may be closed before its turn: then another is read for
                                  // nothing
  };
  struct Disk {
    uint32_t running = 0;
    uint32_t awaited = 0;     // It counts the unfinished reads that are no hints.
    uint32_t idle_calls = 0;  // These calls of stalled() have found such a read since the last one ended.
    std::deque<Read> waiting;
  };
  struct Running {
    Disk* disk = nullptr;
    Read read;  // Its `done` is null while the slot is free.
  };
  void add(const Read& read);
  void start(Disk& disk, const Read& read);
  io_uring_sqe& ask_for(const FileRange& range);

  UringRing& ring_;
  uint32_t most_;
  size_t unfinished_ = 0;
  std::map<uint64_t, Disk> disks_;  // The key comes from disk_id.h.
  std::deque<Running> slots_;
  std::vector<Running*> free_slots_;
  struct statx unread_;  // where the kernel puts what it has looked up; nobody reads it
};

}  // namespace pelton
