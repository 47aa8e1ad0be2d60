#include "storage/segment/descriptor_cache.h"

#include <algorithm>
#include <utility>

#include "reactor/base/check.h"
#include "storage/file/lookup_files.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

DescriptorCache::DescriptorCache(Loop& loop, LookupFiles& files, size_t max_open_files)
    : loop_(loop),
      files_(files),
      max_open_files_(std::max<size_t>(max_open_files, 1)),
      sweep_timer_(Timer::bind<&DescriptorCache::sweep>(this)) {}

DescriptorCache::~DescriptorCache() {
  loop_.timers().cancel(sweep_timer_);
  drop_unpinned_dead();
  CHECK(graveyard_.empty(), "a slice outlives the storage of its shard");
  CHECK(by_use_.empty(), "a log outlives the storage of its shard");
}

FileSystem& DescriptorCache::files() { return files_; }

Result<FileFd> DescriptorCache::get(Segment& segment) {
  if (segment.file_ < 0) {
    make_room();
    Result<FileFd> file = files_.open(segment.path(kLogSuffix), OpenMode::kReadWrite);
    if (!file) return file;
    adopt(segment, *file);
    return file;
  }
  touch(segment);
  return segment.file_;
}

void DescriptorCache::touch(Segment& segment) {
  segment.used_in_sweep_ = generation_;
  by_use_.erase(by_use_.iterator_to(segment));
  by_use_.push_back(segment);
}

void DescriptorCache::adopt(Segment& segment, FileFd file) {
  CHECK(segment.file_ < 0);
  make_room();  // for one that was created
  segment.file_ = file;
  segment.used_in_sweep_ = generation_;
  by_use_.push_back(segment);
  ++open_files_;
  if (segment.tail_) note_tail(segment);
  start_sweep();
}

void DescriptorCache::note_tail(const Segment& segment) {
  if (segment.file_ >= 0) files_.set_tail(segment.file_, segment.tail_.get());
}

void DescriptorCache::close(Segment& segment) {
  if (segment.file_ >= 0) files_.close(release(segment));
  close_superseded();
}

void DescriptorCache::supersede(Segment& segment) {
  if (segment.file_ >= 0) superseded_.emplace_back(&segment, release(segment));
  close_superseded();
}

void DescriptorCache::close_superseded() {
  std::erase_if(superseded_, [this](const auto& entry) {
    if (entry.first->pinned()) return false;
    files_.close_off_shard(entry.second);
    return true;
  });
}

FileFd DescriptorCache::release(Segment& segment) {
  by_use_.erase(by_use_.iterator_to(segment));
  --open_files_;
  if (segment.tail_) files_.set_tail(segment.file_, nullptr);
  if (files_.take_miss(segment.file_)) segment.distrusts_checks = true;
  return std::exchange(segment.file_, -1);
}

void DescriptorCache::bury_unlinked(std::unique_ptr<Segment> segment) {
  if (!segment->pinned() && segment->file_ >= 0) files_.close_off_shard(release(*segment));
  bury(std::move(segment));
}

void DescriptorCache::bury(std::unique_ptr<Segment> segment) {
  if (!segment->pinned()) {
    close(*segment);
    return;
  }
  graveyard_.push_back(std::move(segment));
  // Most pins end within milliseconds, and an open descriptor would keep the deletion from freeing the file in steps.
  if (!recheck_dead_.active()) loop_.timers().start(recheck_dead_, loop_.now_ns() + kRecheckDeadNs);
  start_sweep();
}

bool DescriptorCache::may_pin(const Segment& segment, bool needed) const {
  size_t most = std::max<size_t>(max_open_files_ * (needed ? 3 : 2) / 4, 1);
  return segment.pinned() || pinned_files_.load(std::memory_order_relaxed) < most;
}

// What is pinned is in use: behind the others, it is not met again by each that needs room.
void DescriptorCache::make_room() {
  for (size_t left = open_files_; open_files() >= max_open_files_ && left > 0; --left) {
    Segment& oldest = by_use_.front();
    if (oldest.pinned()) {
      touch(oldest);
    } else if (std::ranges::count(graveyard_, &oldest, &std::unique_ptr<Segment>::get) > 0) {
      files_.close_off_shard(release(oldest));
    } else {
      close(oldest);
    }
  }
}

void DescriptorCache::start_sweep() {
  if (!sweep_timer_.active()) loop_.timers().start(sweep_timer_, loop_.now_ns() + kSweepNs);
}

void DescriptorCache::sweep() {
  drop_unpinned_dead();
  close_superseded();
  for (auto at = by_use_.begin(); at != by_use_.end() && at->used_in_sweep_ < generation_;) {
    Segment& idle = *at++;
    if (!idle.pinned()) close(idle);
  }
  ++generation_;
  if (!by_use_.empty() || !graveyard_.empty() || !superseded_.empty()) start_sweep();
}

void DescriptorCache::drop_unpinned_dead() {
  std::erase_if(graveyard_, [this](std::unique_ptr<Segment>& segment) {
    if (segment->pinned()) return false;
    if (segment->file_ >= 0) files_.close_off_shard(release(*segment));
    return true;
  });
}

}  // namespace pelton::storage
