#include "storage/log/write/append_jobs.h"

#include <array>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "storage/file/directory_work.h"
#include "storage/file/lookup_files.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/core/pending_appends.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/log_creation.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/log_tail.h"
#include "storage/log/write/sync_queue.h"
#include "storage/producer/producer_snapshot.h"

namespace pelton::storage {

// The files that a new log starts with.
struct LogFiles {
  explicit LogFiles(Log::Parts& log)
      : home(log.home),
        id(*log.unmade),
        topic_id(log.topic_id),
        unique(random_uuid(log.storage.loop.io())),
        directory(*log.directory),
        metadata(log.path(kPartitionMetadata)),
        segment(log.active().path(kLogSuffix)) {}

  Status create(FileSystem& files);
  void remove(FileSystem& files) const;

  LogHome* home;
  TopicPartition id;
  Uuid topic_id;
  Uuid unique;
  std::string directory;
  std::string metadata;
  std::string segment;
  bool created = false;
};

namespace {

Status create_empty_file(FileSystem& files, const std::string& path) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kCreateNew);
  return file ? Status() : std::unexpected(file.error());
}

void note_files_created(Log::Parts& log, bool may_block) {
  log.storage.files->unsynced().forget(*log.directory);  // directory_durable stands for these files.
  if (log.active().size() == 0) log.active().start_empty();
  // The mark of an empty log protects no record, so the shard does not wait for its write.
  if (DurableMarks* marks = log.sync.directory()->marks.get(); marks != nullptr && !log.topic_id.is_zero()) {
    log.sync.keep_mark(marks->reserve({log.topic_id, log.unmade->partition, 0}));
    if (may_block) {
      marks->flush();
    } else {
      marks->flush_in_background(log.storage.loop.io());
    }
  }
  log.unmade.reset();
  log.access.end(Activity::kCreation);
}

// The job's key is the directory, so renames and deletions stay in order with it.
void run_job(Log::Parts& log, DirectoryWork::Work work, DirectoryWork::Done done) {
  DirectoryWork& jobs = log.storage.files->work();
  jobs.run(*log.directory, log.pending.get(), std::move(work), std::move(done), DiskQueue::kWrites);
  const bool tail_is_awaited = log.tail.awaited_goal > log.offsets.file_end().offset;
  if (log.pending->has_queued() || log.pending->done || tail_is_awaited) jobs.prioritize(*log.directory);
}

// The tail of the active segment, and the small files that accompany it. No index entry is stored before its batch.
struct SideFiles {
  // `queued` is the state of the segment before its first unwritten batch, or null.
  SideFiles(Log::Parts& log, const Segment::Standing* queued, bool last)
      : indexes(log.active().begin_index_writes(queued, last)), epochs_path(log.path(kLeaderEpochCheckpoint)) {
    epochs = log.epochs.begin_write();
    if (!log.has_tail()) return;
    // A sync that follows, or that is in flight, writes these pages itself.
    const bool is_awaited = last || log.tail.awaited_goal > log.offsets.file_end().offset || log.sync.in_flight();
    tail.emplace(log, /*starts_writeback=*/!is_awaited);
  }

  Status write(FileSystem& files) {
    if (const Status wrote = tail ? tail->perform(files) : Status(); !wrote) return wrote;
    for (std::optional<IndexWrite>& index : indexes) {
      if (index) index->starts_writeback = tail && tail->starts_writeback();
      if (const Status wrote = index ? index->perform(files) : Status(); !wrote) return wrote;
    }
    if (epochs.empty()) return {};
    // Recovery finds in the batches what a power loss takes from this file.
    const Status wrote = replace_file_unsynced(files, epochs_path, epochs);
    epochs_written = wrote.has_value();
    return wrote;
  }

  void note_result(Log::Parts& log) const {
    UnsyncedFiles& unsynced = log.storage.files->unsynced();
    log.active().end_index_writes(indexes);
    for (const std::optional<IndexWrite>& index : indexes) {
      if (index) unsynced.add({.path = index->path});
    }
    if (epochs_written) unsynced.add({.path = epochs_path});
    if (!epochs_written && !epochs.empty()) log.epochs.note_write_failed();
    if (tail) tail->note_result(log);
  }

  std::optional<TailWrite> tail;
  Segment::IndexWrites indexes;
  std::string epochs_path;
  std::string epochs;  // It is empty if the file is up to date.
  bool epochs_written = false;
};

struct RollFiles {
  RollFiles(Log::Parts& log, QueuedRoll& roll)
      : side(log, nullptr, /*last=*/true),
        offset(roll.segment->base_offset()),
        to_delete(roll.to_delete),
        directory(*log.directory),
        producers(std::exchange(roll.producers, {})),
        replaced(log.producers.snapshots_replaced_by(log.segments, offset)) {}

  std::string path(int64_t base_offset, const char* suffix) const {
    return directory + "/" + segment_file_name(base_offset, suffix);
  }

  // A full disk may have room for the next segment's name alone, and a segment that is deleted next can do without the
  // rest. Its aborted transactions must be in their file anyway, because the segment stays if it cannot be renamed.
  // They do not wait for a tail that is stuck, because the journal has its markers.
  Status write(FileSystem& files) {
    const std::vector<uint8_t> snapshot = encode_producer_snapshot(std::exchange(producers, {}));
    finished = side.write(files);
    if (finished) finished = write_producer_snapshot(files, path(offset, kSnapshotSuffix), snapshot);
    if (finished) {
      for (const int64_t old : replaced) std::ignore = files.unlink(path(old, kSnapshotSuffix));
    } else {
      if (!to_delete || !is_transient(finished.error())) return finished;
      std::optional<IndexWrite>& aborted = side.indexes[Segment::kTransactionIndexWrite];
      if (aborted && !aborted->written && !aborted->perform(files)) return finished;
    }
    return create_empty_file(files, path(offset, kLogSuffix));
  }

  SideFiles side;
  int64_t offset;
  bool to_delete;
  std::string directory;
  ProducerMap producers;
  std::vector<int64_t> replaced;
  Status finished = sys_error(ECANCELED);  // This is the result for the old segment's files and the snapshot.
};

void end_roll(Log::Parts& log, const RollFiles& files, Status rolled) {
  PendingAppends& pending = *log.pending;
  UnsyncedFiles& unsynced = log.storage.files->unsynced();
  pending.preparing = false;
  log.storage.appends->mark_dirty(log);
  files.side.note_result(log);
  if (files.finished) {
    log.active().set_finished();
    log.producers.note_snapshot(files.offset, files.replaced);
    unsynced.add({.path = files.path(files.offset, kSnapshotSuffix)});
    for (const int64_t old : files.replaced) unsynced.note_unlinked(files.path(old, kSnapshotSuffix));
  }
  if (log.state.failed()) return;
  if (!rolled) return log.take_back(rolled.error());
  QueuedRoll roll = std::move(pending.rolls.front());
  pending.rolls.pop_front();
  pending.roll_memory -= roll.memory;
  unsynced.add({.path = roll.segment->path(kLogSuffix)});
  log.activate(std::move(roll.segment));
  std::ignore = log.active().file();  // The next write reports an error.
  if (!files.finished) log.suspend(files.finished.error());
  if (roll.to_delete && pending.done) pending.outcome = Status();
}

void end_creation(Log::Parts& log, Status created) {
  PendingAppends& pending = *log.pending;
  pending.preparing = false;
  pending.creation.reset();
  log.storage.appends->mark_dirty(log);
  if (created) note_files_created(log, /*may_block=*/false);
  if (log.state.failed()) return;
  const bool awaited = static_cast<bool>(pending.done);
  if (awaited) pending.outcome = created;
  if (created || (awaited && !pending.has_queued())) return;
  log.take_back(created.error());
  if (!log.state.failed()) log.storage.creations->retry_later(log);
}

}  // namespace

Status LogFiles::create(FileSystem& files) {
  if (home->short_of_space()) return sys_error(ENOSPC);
  if (const Status made = home->make_directory(files, id, topic_id, unique); !made) return made;
  // The file is written in place, because a directory without its text counts as an unfinished creation. Truncating or
  // renaming a new file would make ext4 start its writeback.
  Status filled = write_new_file(files, metadata, format_partition_metadata(topic_id));
  if (filled) filled = create_empty_file(files, segment);
  // The directory would outlive its topic, and be taken for a second copy of the next topic with that name.
  if (!filled) remove(files);
  created = filled.has_value();
  return filled;
}

void LogFiles::remove(FileSystem& files) const {
  if (created) std::ignore = files.unlink(segment);
  std::ignore = files.unlink(metadata);
  std::ignore = files.remove_directory(directory);
}

Status Log::Parts::make_files() {
  storage.files->work().finish(*directory);
  if (const Status cleared = storage.deletions->make_way(*directory); !cleared) return cleared;
  const Status created = LogFiles(*this).create(files);
  if (created) note_files_created(*this, /*may_block=*/true);
  return created;
}

void start_creation_job(Log::Parts& log) {
  const auto job = std::make_shared<LogFiles>(log);
  log.pending->preparing = true;
  log.pending->creation = job;
  run_job(
      log, [job](FileSystem& files) { return job->create(files); },
      [&log](Status created) { end_creation(log, created); });
}

void start_roll_job(Log::Parts& log) {
  const auto job = std::make_shared<RollFiles>(log, log.pending->rolls.front());
  log.pending->preparing = true;
  run_job(
      log, [job](FileSystem& files) { return job->write(files); },
      [&log, job](Status rolled) { end_roll(log, *job, rolled); });
}

// The write that follows finds and reports any error.
void start_prefetch_job(Log::Parts& log) {
  auto read_end = [path = log.active().path(kLogSuffix), size = log.active().written()](FileSystem& files) {
    const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
    std::array<uint8_t, 1> last{};
    if (file && size > 0) std::ignore = files.pread(file->fd(), last, size - 1);
    return Status();
  };
  log.pending->preparing = true;
  run_job(log, std::move(read_end), [&log](Status) {
    log.pending->preparing = false;
    log.pending->prefetched = true;
    log.storage.appends->mark_dirty(log);
  });
}

namespace {

// Index entries of batches that are not in the segment yet must stay in memory, where a rollback can remove them.
const Segment::Standing* before_queued(Log::Parts& log) {
  if (!log.pending) return nullptr;
  if (log.pending->in_flight != nullptr) return &log.pending->in_flight->batches.before;
  const PendingWrite& oldest = log.pending->oldest();
  return oldest.empty() ? nullptr : &oldest.before;
}

}  // namespace

bool has_files_to_save(Log::Parts& log) {
  if (log.has_tail() && log.offsets.file_end().segment_base != log.active().base_offset()) return is_tail_due(log);
  if (log.has_tail()) return is_tail_due(log) || log.epochs.write_due() || log.active().has_rebuilt_indexes();
  return log.epochs.write_due() || log.active().has_indexes_to_write(before_queued(log));
}

void start_save_job(Log::Parts& log) {
  log.storage.appends->pending_of(log);
  const auto job = std::make_shared<SideFiles>(log, before_queued(log), /*last=*/false);
  log.pending->saving = true;
  run_job(
      log, [job](FileSystem& files) { return job->write(files); },
      [&log, job](Status wrote) {
        log.pending->saving = false;
        job->note_result(log);
        // The batches stay written, and the next write after the pause tries these files again.
        if (!wrote && log.tail.stuck && log.pending->has_queued()) {
          log.take_back(wrote.error());
        } else if (!wrote) {
          log.suspend_or_fail(wrote.error());
        }
        if (job->tail) log.storage.appends->mark_dirty(log);
        log.storage.appends->on_saved(log);
      });
}

void abandon_jobs(Log::Parts& log) {
  PendingAppends& pending = *log.pending;
  if (!pending.preparing && !pending.saving) return;
  DirectoryWork& jobs = log.storage.files->work();
  jobs.detach(*log.directory, &pending);
  pending.preparing = pending.saving = false;
  if (!pending.creation) return;
  auto undo = [job = std::move(pending.creation)](FileSystem& files) {
    if (job->created) job->remove(files);
    return Status();
  };
  jobs.run(*log.directory, nullptr, std::move(undo), nullptr);
}

}  // namespace pelton::storage
