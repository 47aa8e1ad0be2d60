#include "storage/log/repair/segment_install.h"

#include <array>
#include <cerrno>
#include <memory>
#include <string>
#include <utility>

#include "storage/file/lookup_files.h"
#include "storage/format/own_files.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/files/segment_renames.h"
#include "storage/log/repair/segment_splice.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/resume_points.h"
#include "storage/log/write/sync_queue.h"
#include "storage/segment/kept_files.h"
#include "storage/segment/stored_points.h"

namespace pelton::storage {
namespace {

// The .log file goes first, because an old or missing index only costs time.
constexpr std::array kSplicedFiles = {kLogSuffix, kOffsetIndexSuffix, kTimeIndexSuffix};

Status unlink_if_present(NameChanges& changes, const std::string& path) {
  const Status removed = changes.unlink(path);
  return removed || removed.error().code == ENOENT ? Status() : removed;
}

// It runs on a worker. Segments must never overlap, and restored transactions must never count without a replay, so
// those changes are durable before the new file gets its name.
Status rename_spliced(NameChanges& changes, const std::string& directory, const SegmentInstall& install) {
  using Replay = SegmentInstall::Replay;
  const std::string stem = directory + "/" + segment_file_name(install.base_offset, "");
  const auto sync = [&] { return sync_once(*changes.files, {.path = directory, .is_directory = true}); };
  Status done = invalidate_resume_point(*changes.files, directory);
  if (done && install.fills_gap) done = unlink_if_present(changes, stem + kTransactionIndexSuffix);
  for (const char* suffix : kSplicedFiles) {
    if (!done || !install.obsolete) break;
    done = unlink_if_present(changes, directory + "/" + segment_file_name(*install.obsolete, suffix));
  }
  if (done && install.replay == Replay::kDue) {
    const Result<OpenFile> marker = OpenFile::open(*changes.files, stem + kReplaySuffix, OpenMode::kCreate);
    if (!marker) return std::unexpected(marker.error());
  }
  if (done && (install.obsolete || install.sets_bytes_aside || install.replay == Replay::kDue)) done = sync();
  for (const char* suffix : kSplicedFiles) {
    if (done) done = changes.rename(stem + suffix + kSplicedSuffix, stem + suffix);
  }
  if (done && install.replay == Replay::kNotNeeded) done = unlink_if_present(changes, stem + kReplaySuffix);
  return done ? sync() : done;
}

void fail_install(Log::Parts& log, SysError error) {
  if (error.code == EIO) {
    log.storage.files->unsynced().note_failed_sync(*log.directory, -EIO);
    if (log.sync.directory()->marks) log.sync.directory()->marks->note_failed_sync();
  }
  // ENOENT makes the broker load the log again without blaming the disk.
  log.fail(says_disk_failed(error) ? error : SysError{ENOENT});
}

}  // namespace

bool prepare_install(Log::Parts& log, int64_t end_offset) {
  if (!log.access.may(Activity::kRepair)) return false;
  if (log.sync.end().offset < end_offset) {
    log.storage.syncs->want(log, end_offset);
    log.storage.appends->mark_dirty(log);  // The end of the iteration starts the sync.
    return false;
  }
  return log.storage.syncs->may_change_below(log, end_offset);  // A journal entry names a position.
}

void install_segment(Log::Parts& log, const SegmentInstall& install, std::move_only_function<void()> done) {
  auto segment = std::make_unique<Segment>(*log.storage.descriptors, *log.storage.index_blocks, log.directory,
                                           install.base_offset);
  segment->set_size(install.size);
  segment->set_index_interval(log.config.index_interval_bytes);
  segment->set_name_durable();
  ResumePoints::forget(log);
  begin_renames(log, SegmentRenames::Purpose::kRepair);
  for (const char* suffix : kSplicedFiles) {
    const std::string path = segment->path(suffix);
    log.renames->follow(path, path + kSplicedSuffix, path);
  }
  log.renames->keep(log.segments.insert(std::move(segment), install.obsolete.value_or(install.base_offset)));
  log.renames->start([directory = log.directory,
                      install](NameChanges& changes) { return rename_spliced(changes, *directory, install); },
                     [&log, base = install.base_offset, then = std::move(done)]() mutable {
                       const Status outcome = end_renames(log)->outcome();
                       ++log.truncations;
                       log.tiering.on_segment_repaired();
                       log.compaction.limit_clean_end(base);
                       outcome ? then() : fail_install(log, outcome.error());
                     });
}

}  // namespace pelton::storage
