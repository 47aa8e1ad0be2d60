#include "storage/dir/log_move.h"

#include <algorithm>
#include <utility>

#include "storage/dir/log_dir_state.h"
#include "storage/file/lookup_files.h"
#include "storage/file/paced_files.h"
#include "storage/format/log_dir_names.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/core/pending_appends.h"
#include "storage/log/write/append_jobs.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/log_tail.h"
#include "storage/log/write/resume_points.h"
#include "storage/log/write/sync_queue.h"
#include "storage/log/write/writeback.h"

namespace pelton::storage {
namespace {

// The last pass should have no more than this to copy, because appends wait for it.
constexpr uint64_t kSmallRestBytes = uint64_t{1} << 20;

}  // namespace

LogMove::LogMove(Log& log, TopicPartition id, LogDir& target)
    : log_(*log.parts_),
      id_(std::move(id)),
      source_(*log.home()),
      target_(target),
      source_path_(log.directory()),
      future_name_(future_directory_name(id_, random_uuid(log_.storage.loop.io()))),
      future_path_(target.path() + "/" + future_name_),
      copy_(std::make_shared<LogCopy>(source_path_, future_path_, log.topic_id())),
      paced_(
          std::make_shared<PacedFiles>(log_.storage.loop.io(), DiskWork::kMove, source_.scheduler, target.scheduler)),
      truncations_(log.truncations()) {
  backlogs_.emplace_back(source_.scheduler, DiskWork::kMove);
  if (target.scheduler != source_.scheduler) backlogs_.emplace_back(target.scheduler, DiskWork::kMove);
  report_backlog();
  // The first pass reports an error.
  log_.storage.files->work().run(
      pass_queue(), this, [copier = copy_](FileSystem& files) { return copier->create(files); }, nullptr);
}

LogMove::~LogMove() {
  DirectoryWork& jobs = log_.storage.files->work();
  jobs.detach(pass_queue(), this);
  jobs.cancel(source_path_, this);
  if (finished_) return;  // The shard is being torn down, and the next startup decides.
  thaw();
  if (keep_copy_ || target_.offline()) return;
  if (!jobs.busy(pass_queue())) {
    delete_copy(log_.storage, target_, id_, future_path_);
    return;
  }
  // The rename must follow the pass in flight. A startup deletes the renamed copy if this process no longer can.
  paced_->hurry();
  const std::string to = target_.path() + "/" + deleted_directory_name(id_, random_uuid(log_.storage.loop.io()));
  jobs.run(
      pass_queue(), nullptr, [from = future_path_, to](FileSystem& files) { return files.rename(from, to); },
      [&storage = log_.storage, &home = target_, id = id_, from = future_path_, to](Status renamed) {
        if (storage.closing) return;
        renamed ? storage.deletions->delete_directory(to, 0) : delete_copy(storage, home, id, from);
      });
}

std::string LogMove::pass_queue() const { return paced_queue(target_.path(), future_name_); }

bool LogMove::has_future_name(const TopicPartition& id) {
  return future_directory_name(id, {}).starts_with(id.directory_name() + ".");
}

const std::vector<std::string>& LogMove::copies_at_startup(const LogDir& home) { return home.state_->futures; }

void LogMove::delete_copy(ShardStorage& storage, LogDir& home, const TopicPartition& id, const std::string& path) {
  storage.deletions->delete_partition(
      {.path = path, .to = home.path() + "/" + deleted_directory_name(id, random_uuid(storage.loop.io()))});
}

std::string LogMove::final_path() const { return target_.path() + "/" + id_.directory_name(); }
std::string LogMove::deleted_path() const { return source_.path() + "/" + moved_source_name(future_name_); }

bool LogMove::can_copy() const { return log_.access.may(Activity::kCopy); }
bool LogMove::source_is_durable() const { return log_.sync.directory_durable(); }

LogCopy::Pass LogMove::next_pass() const {
  LogCopy::Pass pass;
  for (const auto& segment : log_.segments) {
    if (!pass.segments.empty()) pass.segments.back().end_offset = segment->base_offset();
    pass.segments.push_back({segment->base_offset(), log_.offsets.file_end().offset, segment->file_end()});
  }
  return pass;
}

void LogMove::copy(uint64_t max_bytes, Done done) {
  LogCopy::Pass next = next_pass();
  next.max_bytes = max_bytes;
  next.start_over = std::exchange(truncations_, log_.truncations) != log_.truncations;
  log_.storage.files->work().run(
      pass_queue(), this,
      [copier = copy_, files = paced_, pass = std::move(next)](FileSystem&) { return copier->run(*files, pass); },
      [this, planned = log_.offsets.written_end(), max_bytes, then = std::move(done)](Status outcome) {
        const bool outdated = truncations_ != log_.truncations || !log_.access.may(Activity::kRead);
        progress_ = outdated ? LogCopy::Progress{} : copy_->progress();
        for (DiskBacklog& backlog : backlogs_) backlog.reduce(progress_.bytes_in_pass);
        report_backlog();
        // Much may have been appended during a paced pass. Passes continue for as long as they get shorter.
        const uint64_t rest = outdated ? 0 : log_.segments.bytes_between(planned, log_.offsets.written_end());
        if (rest > kSmallRestBytes && (rest < progress_.bytes_in_pass || rest > max_bytes)) progress_.caught_up = false;
        then(outdated && !outcome && outcome.error().code == EBADMSG ? Status() : outcome);
      });
}

void LogMove::report_backlog() {
  const uint64_t size = log_.segments.size_bytes();
  for (DiskBacklog& backlog : backlogs_) backlog.set(size - std::min(size, progress_.segment_bytes));
}

bool LogMove::freeze() {
  if (!log_.access.may(Activity::kSwitch) || truncations_ != log_.truncations) return false;
  log_.access.begin(Activity::kSwitch);
  direct_until_ = log_.sync.journal().direct_until;
  return true;
}

bool LogMove::drained() {
  // A write or a sync that is still in flight must not add a journal entry.
  JournalState& journal = log_.sync.journal();
  if (journal.direct_until != INT64_MAX) direct_until_ = std::exchange(journal.direct_until, INT64_MAX);
  Writeback::make_way(log_);
  if (log_.pending && (log_.pending->blocked() || log_.pending->has_job())) return false;
  if (log_.has_tail() && !log_.tail.stuck && !log_.state.failed()) {
    start_save_job(log_);
    return false;
  }
  // The entries of a stuck tail stay live until the target has taken over.
  const int64_t released_end = log_.has_tail() ? log_.offsets.file_end().offset : INT64_MAX;
  return log_.storage.syncs->may_change_below(log_, released_end) && !log_.sync.in_flight() &&
         !log_.ListHook<SyncTag>::is_linked() && !log_.ListHook<JournalTag>::is_linked();
}

void LogMove::finish(int64_t high_watermark, Done done) {
  finished_ = std::move(done);
  // The last pass is the log's sync. SyncQueue must not start one too, because it would miss the renamed directory.
  log_.sync.block();
  holds_syncs_ = true;
  LogCopy::Pass last = next_pass();
  last.last = true;
  last.tail = copy_tail(log_);
  const PartitionCheckpoint line{.id = id_,
                                 .recovery_point = log_.offsets.written_end().offset,
                                 .log_start_offset = log_.offsets.start(),
                                 .high_watermark = high_watermark,
                                 .topic_id = log_.topic_id,
                                 .home = &target_,
                                 .clean_end = log_.compaction.clean_end()};
  DirectoryWork& jobs = log_.storage.files->work();
  jobs.run(
      source_path_, this,
      [this, pass = std::move(last), line](FileSystem& files) { return copy_rest(files, pass, line); },
      [this](Status outcome) { on_rest_copied(outcome); });
  jobs.prioritize(source_path_);
}

// This runs on a worker thread.
Status LogMove::copy_rest(FileSystem& files, const LogCopy::Pass& pass, const PartitionCheckpoint& line) {
  if (files.exists(final_path())) return sys_error(EEXIST);
  if (const Status copied = copy_->run(files, pass); !copied) return copied;
  target_.update_checkpoints({line});
  Status saved = target_.save_checkpoints();
  if (saved) saved = target_.state_->save_log_starts();
  return saved ? files.sync_paths(target_.checkpoint_paths()) : saved;
}

void LogMove::on_rest_copied(Status outcome) {
  if (outcome && (log_.state.failed() || target_.offline())) outcome = sys_error(EIO);
  if (const auto sync = log_.storage.syncs->directory(target_.path()); !sync) outcome = std::unexpected(sync.error());
  if (!outcome) return std::exchange(finished_, nullptr)(outcome);
  LookupFiles& lookups = *log_.storage.files;
  for (const std::string& name : copy_->file_names()) {
    lookups.follow_rename(log_.path(name), log_.path(name), deleted_path() + "/" + name);
  }
  lookups.work().run(
      source_path_, this, [this](FileSystem& files) { return rename_directories(files); },
      [this](Status renamed) { on_renamed(renamed); });
  lookups.work().prioritize(source_path_);
}

// This runs on a worker thread. The order never leaves two directories with the partition's name.
Status LogMove::rename_directories(FileSystem& files) {
  if (const Status renamed = files.rename(source_path_, deleted_path()); !renamed) return renamed;
  reached_ = Reached::kSourceRenamed;
  if (const Status synced = files.sync_directory(source_.path()); !synced) return synced;
  reached_ = Reached::kCommitted;
  const Status renamed = files.rename(future_path_, final_path());
  return renamed ? files.sync_directory(target_.path()) : renamed;
}

void LogMove::on_renamed(Status outcome) {
  for (const std::string& name : copy_->file_names()) log_.storage.files->end_rename(log_.path(name));
  keep_copy_ = reached_ != Reached::kNothing;
  if (reached_ == Reached::kCommitted) switch_log();
  if (keep_copy_ && (!outcome || target_.offline())) log_.fail({EIO});
  if (outcome) {
    log_.storage.deletions->delete_directory(deleted_path(), log_.config.file_delete_delay_ms,
                                             log_.segments.size_bytes());
  }
  thaw();
  if (outcome && !log_.state.failed()) log_.observer.on_synced();
  std::exchange(finished_, nullptr)(outcome);
}

void LogMove::switch_log() {
  ShardStorage& storage = log_.storage;
  storage.syncs->forget(log_);
  drop_tail(log_);
  storage.files->unsynced().forget(source_path_);
  if (log_.sync.mark()) {
    log_.sync.directory()->marks->set(*log_.sync.mark(), 0);
    log_.sync.directory()->marks->release(*log_.sync.take_mark());
  }
  log_.home = &target_;
  log_.directory = std::make_shared<const std::string>(final_path());
  log_.sync.set_directory(*storage.syncs->directory(target_.path()));
  target_.state_->open_marks(*log_.sync.directory());
  for (const auto& segment : log_.segments) {
    segment->move_to(log_.directory);
    segment->set_name_durable();
  }
  if (log_.pending) {
    for (const QueuedRoll& roll : log_.pending->rolls) roll.segment->move_to(log_.directory);
  }
  log_.sync.note_all_synced(log_.offsets.written_end());
  log_.sync.journal() = {};
  direct_until_ = 0;
  log_.add_mark(id_.partition, log_.sync.end().offset);
}

void LogMove::thaw() {
  if (!log_.access.is_active(Activity::kSwitch)) return;
  log_.access.end(Activity::kSwitch);
  if (log_.sync.journal().direct_until == INT64_MAX) log_.sync.journal().direct_until = direct_until_;
  if (std::exchange(holds_syncs_, false)) {
    log_.sync.finish();
    log_.storage.syncs->want(log_, log_.sync.goal());
  }
  if (log_.resume_points) log_.resume_points->save_durable();
  log_.storage.appends->mark_dirty(log_);
}

}  // namespace pelton::storage
