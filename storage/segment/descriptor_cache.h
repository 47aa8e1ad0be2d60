// DescriptorCache: the open segment files of one shard's logs, at most so many; the least recently used
// one without a pin is closed. What nobody used for a while is closed too, so that an idle partition
// holds no descriptor.
//
// A pinned one cannot be closed, and how long a slice pins it is up to a client that may never read. So slices may pin
// a part of the files, and no others: lookups and appends find room whatever clients do.
//
// Also keeps segments that their log has dropped while slices still pin them: a pin may be released on
// any shard and calls nobody, so the owner looks again from time to time.
//
// Owner shard: one; others count pins down. Lifetime: outlives the segments, and the threads that release pins;
// destroyed when no pin is left.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/loop.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::storage {

class LookupFiles;
class Segment;
struct DescriptorTag;

class DescriptorCache {
 public:
  DescriptorCache(Loop& loop, LookupFiles& files, size_t max_open_files);
  ~DescriptorCache();
  DescriptorCache(const DescriptorCache&) = delete;
  DescriptorCache& operator=(const DescriptorCache&) = delete;

  // The segment's file, opened when it was not. Valid until the next call on this shard, or as long as
  // the segment is pinned.
  Result<FileFd> get(Segment& segment);
  // Takes a file just opened or created.
  void adopt(Segment& segment, FileFd file);
  // Lets the lookups in the segment's file see its present tail.
  void note_tail(const Segment& segment);
  // Closes the file now. Nothing pins it.
  void close(Segment& segment);
  // The next get() opens the file again. The present descriptor stays open as long as the segment is pinned.
  void supersede(Segment& segment);

  // Destroys the segment when its last pin is gone.
  void bury(std::unique_ptr<Segment> segment);
  // Does the same for a segment whose file has been unlinked, so that the shard does not free its blocks.
  void bury_unlinked(std::unique_ptr<Segment> segment);

  // Whether a slice may pin the segment. Half of the files are for any slice, a quarter for those that somebody needs
  // to get on at all. One that is pinned already costs nothing more.
  bool may_pin(const Segment& segment, bool needed) const;
  // Told when a segment's first pin is made, and when its last is gone; the latter on any shard.
  void count_pinned() { pinned_files_.fetch_add(1, std::memory_order_relaxed); }
  void count_released() { pinned_files_.fetch_sub(1, std::memory_order_relaxed); }

  // Changes the limit and closes the files above it, except pinned ones.
  void set_limit(size_t max_open_files) {
    max_open_files_ = max_open_files;
    make_room();
  }

  // Counts this many files of the remote cache against the limit.
  void set_remote_files(size_t count) {
    remote_files_ = count;
    make_room();
  }

  size_t limit() const { return max_open_files_; }
  size_t open_files() const { return open_files_ + remote_files_; }
  FileSystem& files();

 private:
  static constexpr uint64_t kSweepNs = 20'000'000'000;
  static constexpr uint64_t kRecheckDeadNs = 100'000'000;

  void make_room();
  void touch(Segment& segment);
  void sweep();
  void start_sweep();
  void drop_unpinned_dead();
  void close_superseded();
  FileFd release(Segment& segment);

  Loop& loop_;
  LookupFiles& files_;
  size_t max_open_files_;
  size_t open_files_ = 0;
  size_t remote_files_ = 0;
  uint64_t generation_ = 1;  // counts sweeps
  IntrusiveList<Segment, DescriptorTag> by_use_;  // least recently used first
  std::vector<std::unique_ptr<Segment>> graveyard_;
  std::vector<std::pair<const Segment*, FileFd>> superseded_;
  Timer sweep_timer_;
  Timer recheck_dead_ = Timer::bind<&DescriptorCache::drop_unpinned_dead>(this);
  // On a cache line of its own: other shards write it.
  alignas(64) std::atomic<size_t> pinned_files_{0};
};

}  // namespace pelton::storage
