#include "storage/log/files/segment_renames.h"

#include "storage/file/lookup_files.h"
#include "storage/log/core/log_parts.h"
#include "storage/segment/descriptor_cache.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

Status NameChanges::rename(const std::string& from, const std::string& to) {
  Status renamed = files->rename(from, to);
  if (renamed) done.emplace_back(from, to);
  return renamed;
}

Status NameChanges::unlink(const std::string& path) {
  Status unlinked = files->unlink(path);
  if (unlinked) done.emplace_back(path, "");
  return unlinked;
}

SegmentRenames::SegmentRenames(ShardStorage& storage, std::string directory, Purpose purpose)
    : storage_(storage), directory_(std::move(directory)), purpose_(purpose) {}

SegmentRenames::~SegmentRenames() {
  storage_.files->work().detach(directory_, this);
  for (const std::string& path : followed_) storage_.files->end_rename(path);
  if (kept_) storage_.descriptors->bury_unlinked(std::move(kept_));
}

void SegmentRenames::follow(const std::string& path, std::string from, std::string to) {
  storage_.files->follow_rename(path, std::move(from), std::move(to));
  followed_.push_back(path);
}

void SegmentRenames::start(Work work, std::move_only_function<void()> then) {
  auto on_worker = [changes = changes_, work = std::move(work)](FileSystem& files) mutable {
    changes->files = &files;
    return work(*changes);
  };
  auto on_shard = [this, then = std::move(then)](Status outcome) mutable {
    on_done(outcome);
    if (then) then();
  };
  storage_.files->work().run(directory_, this, std::move(on_worker), std::move(on_shard));
}

// The changes are reported here and not when they are collected, because a shutdown must sync them too.
void SegmentRenames::on_done(Status outcome) {
  finished_ = true;
  outcome_ = outcome;
  UnsyncedFiles& unsynced = storage_.files->unsynced();
  for (const auto& [from, to] : changes_->done) {
    if (to.empty()) {
      unsynced.note_unlinked(from);
    } else {
      unsynced.note_renamed(from, to);
    }
  }
}

void SegmentRenames::keep(std::unique_ptr<Segment> segment) { kept_ = std::move(segment); }

std::unique_ptr<Segment> SegmentRenames::take_kept() { return std::move(kept_); }

void begin_renames(Log::Parts& log, SegmentRenames::Purpose purpose) {
  log.access.begin(Activity::kRenames);
  log.renames = std::make_shared<SegmentRenames>(log.storage, *log.directory, purpose);
}

std::shared_ptr<SegmentRenames> end_renames(Log::Parts& log) {
  log.access.end(Activity::kRenames);
  return std::move(log.renames);
}

}  // namespace pelton::storage
