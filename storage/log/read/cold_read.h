// ColdRead: brings what a lookup misses into memory, off the shard's path, a piece or an inode at a time. The lookup
// runs again after each, from its beginning. One that reads on through a file is given twice as much each time, so that
// it runs again some twenty times for a segment of any size. A lookup can wait for a worker job in the same way
// (LookupFiles::await_work).
//
//   if (!run_lookup(storage, cold, owner, done, [&] { found = log.read(...); })) return;  // done(owner) comes later
//
// Owner shard: that of the log. Lifetime: the lookup's. Not destroyed while a piece is being read, but with the shard's
// storage, at the end: then it waits.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "reactor/core/io.h"
#include "storage/file/disk_health.h"
#include "storage/file/lookup_files.h"
#include "storage/log/core/shard_storage.h"

namespace pelton::storage {

class ColdRead {
 public:
  using Done = void (*)(void* owner);
  // Pieces for one lookup. Thousands of segments are looked at with fewer; one that needs more, since the memory is so
  // short that what was brought in is gone again, goes on where it is and may wait.
  static constexpr size_t kMost = 8192;
  // Where the file system does not say what is in memory every piece is missed once, whatever was read with others.
  static constexpr size_t kMostUntold = 64;

  ColdRead(ShardStorage& storage, void* owner, Done done);
  ~ColdRead();
  ColdRead(const ColdRead&) = delete;
  ColdRead& operator=(const ColdRead&) = delete;

  void start(const MissingPiece& piece);
  const std::vector<MissingPiece>& known() const { return known_; }
  bool gives_up() const {
    return !known_.empty() && known_.size() >= (known_.back().untold ? kMostUntold : kMost);
  }
  // The lookup has ended: the next one begins anew.
  void ended() { known_.clear(); }

  DiskWatch::Operation operation;  // The owner may track it after run_lookup() has returned false.

 private:
  // The kernel takes little more at once.
  static constexpr uint64_t kStep = 1024 * 1024;
  static constexpr uint64_t kAwaitedBytes = 4096;

  void await_work(const std::string& queue);
  void bring_in(uint64_t begin, uint64_t end, uint64_t awaited);
  void on_read(int32_t result);
  void on_looked_up(int32_t result);

  ShardStorage& storage_;
  void* owner_;
  Done done_;
  std::vector<MissingPiece> known_;
  uint64_t range_ = 0;       // bytes from the beginning of the last piece on that are brought in with it
  uint64_t range_end_ = 0;   // in its file
  uint64_t asked_end_ = 0;   // of that, so far
  bool piece_there_ = false; // what is read now lies behind it
  bool awaits_work_ = false;
  std::vector<uint8_t> bytes_;  // It stays empty in a lookup that only waits for jobs.
  ReadOp read_;
  Op look_up_;
};

// Runs `lookup`, whose reads do not wait. False: something is missing, what it found means nothing, and done(owner)
// is called when it is worth while to run it again. `cold` is made when it is first needed.
template <class Lookup>
bool run_lookup(ShardStorage& storage, std::unique_ptr<ColdRead>& cold, void* owner, ColdRead::Done done,
                Lookup&& lookup) {
  std::optional<MissingPiece> missing;
  if (cold) cold->operation.end(storage.loop.now_ns());
  if (cold && cold->gives_up()) {
    lookup();
  } else {
    ReadsAtOnce scope(*storage.files, cold ? &cold->known() : nullptr);
    lookup();
    missing = scope.missing();
  }
  if (!missing) {
    if (cold) cold->ended();
    return true;
  }
  if (!cold) cold = std::make_unique<ColdRead>(storage, owner, done);
  cold->start(*missing);
  return false;
}

}  // namespace pelton::storage
