// The construction, the close and the destruction of Log::Parts.
#include <memory>
#include <string>
#include <vector>

#include "reactor/base/log.h"
#include "storage/file/directory_work.h"
#include "storage/file/lookup_files.h"
#include "storage/file/tail_reserve.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/truncation/log_truncation.h"
#include "storage/log/write/append_jobs.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/log_tail.h"
#include "storage/log/write/resume_points.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {

Log::Parts::Parts(ShardStorage& storage_, LogObserver& observer_, const std::string& data_directory,
                  const std::string& directory_name, Uuid topic_id_, const LogConfig& config_)
    : storage(storage_),
      files(storage_.descriptors->files()),
      observer(observer_),
      directory(std::make_shared<const std::string>(data_directory + "/" + directory_name)),
      topic_id(topic_id_),
      config(config_),
      sync(Timer::bind<&Parts::on_flush_due>(this)) {}

Log::Parts::~Parts() {
  offsets.set_observer(nullptr);  // The invariants do not hold for a log that is half destroyed.
  truncation.reset();
  resume_points.reset();
  storage.loop.timers().cancel(sync.flush_timer());
  storage.syncs->forget(*this);
  storage.appends->abandon(*this);
  drop_tail(*this);
  if (sync.mark()) sync.directory()->marks->release(*sync.mark());
  segments.stop_keeping_open();
  segments.retire_oldest(segments.size());
}

// Syncs the unsynced segments in order, and then their names. It blocks.
Status Log::Parts::sync_all() {
  if (sync.end().offset == offsets.next()) return {};
  bool names_durable = true;
  for (size_t i = segments.index_of(sync.end().offset); i < segments.size(); ++i) {
    Result<FileFd> fd = segments[i].file();
    if (!fd) return std::unexpected(fd.error());
    if (Status synced = files.sync(*fd); !synced) return synced;
    names_durable &= segments[i].name_durable();
  }
  if (names_durable && sync.directory_durable()) return {};
  std::vector<SyncPath> paths = storage.syncs->take_unsynced_paths(*this);
  if (!sync.directory_durable()) paths.push_back({.path = sync.directory()->path, .is_directory = true});
  Status synced = files.sync_paths(paths);
  if (synced) sync.note_directory_synced();
  return synced;
}

Status Log::Parts::close() {
  // This comes first even for a failed log, because the caller releases the bytes of the batches next.
  const Status written = storage.appends->write(*this);
  resume_points.reset();
  storage.files->work().finish(*directory);
  clear_tail();
  if (is_tail_due(*this) && !state.failed()) {
    start_save_job(*this);
    storage.files->work().finish(*directory);
  }
  while (truncation && truncation->in_flight()) {
    sync.directory()->cuts->finish_round();
    storage.files->work().finish(*directory);
  }
  storage.appends->abandon(*this);
  // A truncation that waits between its steps leaves the files as a crash would.
  if (truncation && truncation->has_begun()) fail({ECANCELED});
  if (!state.failed()) {
    truncation.reset();
    access.end(Activity::kTruncation);
  }
  if (unmade) state.close();
  if (state.offline() || unmade) return {};  // Nothing was done with it, and its files stay as they are.
  // On a full disk, this space lets the indexes and snapshots be written, so that the next start needs no recovery.
  if (storage.closing && home->tail_reserve->tails()->used == 0) home->tail_reserve->remove(files);
  const bool lacks_tail = has_tail() || (!state.failed() && !state.closed() && SyncQueue::keeps_entries(*this));
  if (lacks_tail) {
    log_error(
        "{} lacks the records from offset {} on, which could not be written to it. The commit journal keeps them, "
        "so check the disk and its free space, and start this release again. Do not delete the .journal.* files",
        *directory, sync.end().offset);
  }
  if (state.failed()) return std::unexpected(state.failure());
  if (state.closed()) return {};
  if (int32_t result = storage.files->unsynced().failure_of(*directory); result < 0) return sys_error(-result);
  if (lacks_tail) return sys_error(ENOSPC);
  if (!written) return written;
  if (Status synced = sync_all(); !synced) {
    if (sync.directory()->marks) sync.directory()->marks->note_failed_sync();
    return synced;
  }
  sync.reset_end(offsets.written_end());
  // An empty new log has its names with the sync of the clean stop.
  if (sync.directory_durable()) set_mark();
  if (sync.mark()) sync.directory()->marks->flush();
  // The closed ones are finished, but for one that a full disk kept from that and then from being deleted.
  for (auto& segment : segments) {
    if (Status finished = segment->finish(); !finished) return finished;
  }
  if (Status flushed = epochs.flush(files, *directory); !flushed) return flushed;
  if (producers.needs_snapshot(offsets.next()) && !producers.reuse_empty_snapshot(*this, offsets.next())) {
    if (Status wrote = producers.write_snapshot(*this, offsets.next()); !wrote) return wrote;
  }
  home->sync_later(storage.syncs->take_unsynced_paths(*this));
  state.close();
  segments.stop_keeping_open();
  // A slice, or a sync still in flight, keeps its file until it is done.
  for (auto& segment : segments) {
    if (!segment->pinned()) storage.descriptors->close(*segment);
  }
  return {};
}

}  // namespace pelton::storage
