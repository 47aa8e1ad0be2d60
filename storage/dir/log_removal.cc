#include "storage/dir/log_removal.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <mutex>
#include <utility>

#include "reactor/base/log.h"
#include "storage/dir/log_dir_state.h"
#include "storage/dir/old_copies.h"
#include "storage/file/lookup_files.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/journal/journal_replay.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/log_tail.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {

class LogRemoval::Rounds {
 public:
  Rounds(LogRemoval& removal, LogDir& home) : removal_(removal), storage_(removal.storage_), home_(home) {}
  Rounds(const Rounds&) = delete;
  Rounds& operator=(const Rounds&) = delete;
  ~Rounds() {
    work().cancel(home_.path(), this);
    for (const Entry& entry : current_) work().detach(path_of(entry), this);
  }

  [[nodiscard]] const LogDir* home() const { return &home_; }
  [[nodiscard]] bool busy() const { return busy_; }

  void add(Entry entry) {
    queued_.push_back(std::move(entry));
    if (!busy_) begin_after(0);
  }

  void retry_now() {
    if (awaits_repeat_) begin_after(0);
  }

 private:
  static constexpr uint64_t kPollNs = 2'000'000;
  static constexpr uint64_t kRepeatNs = 1'000'000'000;
  static constexpr uint64_t kMaxReleaseNs = 5'000'000'000;
  static constexpr size_t kEntryCost = 8;
  // The disk reserve usually lets an earlier attempt succeed.
  static constexpr size_t kFailuresBeforeWarning = 5;

  DirectoryWork& work() { return storage_.files->work(); }
  [[nodiscard]] std::string path_of(const Entry& entry) const { return home_.path() + "/" + entry.id.directory_name(); }

  void begin_after(uint64_t delay_ns) {
    busy_ = true;
    outcome_ = {};
    must_repeat_ = false;
    awaits_repeat_ = delay_ns > 0;
    release_deadline_ns_ = storage_.loop.now_ns() + delay_ns + kMaxReleaseNs;
    storage_.loop.timers().start(timer_, storage_.loop.now_ns() + delay_ns);
  }

  void note(Status outcome) {
    if (!outcome && (outcome_ || is_transient(outcome_.error()))) outcome_ = outcome;
  }

  bool release() {
    const Result<DirectorySync*> sync = storage_.syncs->directory(home_.path());
    if (!sync) return true;  // The shard has neither a journal nor marks there.
    if ((*sync)->journal && !(*sync)->journal->release_forgotten()) return false;
    if (!(*sync)->marks) return true;
    (*sync)->marks->flush_in_background(storage_.loop.io());
    return !(*sync)->marks->writing();
  }

  void await_release() {
    awaits_repeat_ = false;
    if (current_.empty()) current_.swap(queued_);
    std::ranges::move(std::exchange(queued_, {}), std::back_inserter(current_));
    if (home_.offline()) return end(sys_error(EIO));
    if (!release()) {
      const uint64_t now_ns = storage_.loop.now_ns();
      if (now_ns < release_deadline_ns_) return storage_.loop.timers().start(timer_, now_ns + kPollNs);
      must_repeat_ = true;
      // A replay would bring the renamed directory back.
      const Journal* journal = storage_.syncs->find(home_.path())->journal.get();
      if (journal != nullptr && journal->may_rebuild_forgotten()) return end({});
    }
    work().run(
        home_.path(), this, [this](FileSystem& files) { return erase_offsets(files, home_, current_); },
        [this](Status erased) { rename_all(erased); });
  }

  void rename_all(Status erased) {
    note(erased);
    renames_ = current_.size();
    next_ = 0;
    queue_renames();
  }

  std::string new_name(const Entry& entry) {
    if (entry.files == Files::kKeepForRefill) return stray_directory_name(entry.id, entry.topic_id);
    if (entry.files == Files::kKeepReassigned) return reassigned_directory_name(entry.id, entry.topic_id);
    const auto name = entry.files == Files::kDelete ? &deleted_directory_name : &stray_directory_name;
    return name(entry.id, random_uuid(storage_.loop.io()));
  }

  void queue_renames() {
    WorkStep step(storage_.loop.budget());
    while (next_ < current_.size()) {
      if (step.must_yield(kEntryCost)) return storage_.loop.budget().defer(more_renames_);
      Entry& entry = current_[next_++];
      const std::string to = home_.path() + "/" + new_name(entry);
      // Even a log without files may have left a job, which this one waits for.
      auto rename = [from = path_of(entry), to, gone = entry.files == Files::kGone](FileSystem& files) {
        if (gone) return Status();
        return files.exists(to) ? Status(sys_error(EEXIST)) : files.rename(from, to);
      };
      work().run(path_of(entry), this, std::move(rename),
                 [this, &entry, path = to](Status renamed) { on_renamed(entry, path, renamed); });
    }
  }

  void on_renamed(Entry& entry, const std::string& to, Status renamed) {
    if (renamed && entry.files == Files::kDelete) {
      storage_.deletions->delete_directory(to, entry.delete_delay_ms, entry.bytes);
    }
    if (renamed && entry.files == Files::kKeepReassigned) entry.set_aside = true;
    if (renamed || renamed.error().code == ENOENT) {
      entry.files = Files::kGone;
    } else if (renamed.error().code == EEXIST) {
      if (entry.files == Files::kKeepReassigned) {
        log_warn(
            "{} is kept as another -stray directory, because {} still exists. Delete it when the partition is healthy",
            path_of(entry), to);
      }
      entry.files = entry.files == Files::kKeepReassigned ? Files::kKeepAsStray : Files::kDelete;
      entry.delete_delay_ms = 0;
      must_repeat_ = true;
    } else {
      note(renamed);
    }
    if (--renames_ > 0) return;
    work().run(
        home_.path(), this,
        [this](FileSystem& files) { return sync_once(files, {.path = home_.path(), .is_directory = true}); },
        [this](Status synced) { on_synced(synced); });
  }

  void on_synced(Status synced) {
    if (synced && repeats()) {
      for (const Entry& entry : current_) {
        if (entry.set_aside) removal_.set_aside_.insert(entry.id.directory_name());
      }
    }
    end(synced);
  }

  [[nodiscard]] bool repeats() const { return outcome_ ? must_repeat_ : is_transient(outcome_.error()); }

  void end(Status last_step) {
    note(last_step);
    if (!repeats()) {
      failures_ = 0;
      return report();
    }
    busy_ = false;
    if (removal_.stopped_) return;
    if (!outcome_) report_failure(outcome_.error());
    begin_after(kRepeatNs);
  }

  void report_failure(SysError error) {
    storage_.deletions->on_blocked(home_.path(), error);
    if (++failures_ != kFailuresBeforeWarning) return;
    log_warn("Cannot finish the removal of {}: {}; will retry. No new replica can take its name until then",
             path_of(current_.front()), to_string(error));
  }

  void report() {
    WorkStep step(storage_.loop.budget());
    for (; !current_.empty(); current_.pop_front()) {
      if (step.must_yield(kEntryCost)) return storage_.loop.budget().defer(more_reports_);
      removal_.finish(home_, current_.front(), outcome_);
    }
    busy_ = false;
    if (!queued_.empty()) begin_after(0);
  }

  LogRemoval& removal_;
  ShardStorage& storage_;
  LogDir& home_;
  std::deque<Entry> queued_;
  std::deque<Entry> current_;
  bool busy_ = false;
  bool must_repeat_ = false;  // The round has left work undone, although the disk has reported no error.
  bool awaits_repeat_ = false;
  size_t failures_ = 0;
  size_t next_ = 0;  // The renames of the entries before this one have been queued.
  size_t renames_ = 0;
  uint64_t release_deadline_ns_ = 0;
  Status outcome_;
  Timer timer_ = Timer::bind<&Rounds::await_release>(this);
  DeferredWork more_renames_ = DeferredWork::bind<&Rounds::queue_renames>(this);
  DeferredWork more_reports_ = DeferredWork::bind<&Rounds::report>(this);
};

LogRemoval::LogRemoval(ShardStorage& storage, Done done) : storage_(storage), done_(std::move(done)) {}
LogRemoval::~LogRemoval() = default;

void LogRemoval::remove(std::unique_ptr<Log> log, const TopicPartition& id, Files files) {
  Log::Parts& parts = *log->parts_;
  if (files != Files::kDelete && parts.has_tail()) {
    // A copy that is kept should have every record. The rename follows this job.
    storage_.files->work().run(
        *parts.directory, nullptr,
        [write = TailWrite(parts, false)](FileSystem& disk) mutable { return write.write(disk); },
        [name = id.directory_name(), first = log->file_end().offset](Status wrote) {
          if (wrote) return;
          log_error(
              "The -stray copy of {} lacks the records from offset {} on: {}. Do not prefer it to another replica",
              name, first, to_string(wrote.error()));
        });
  }
  if (parts.sync.mark()) parts.sync.directory()->marks->set(*parts.sync.mark(), 0);
  add(*log->home(),
      {id, log->topic_id(), log->has_files() ? files : Files::kGone, log->file_delete_delay_ms(), log->size_bytes()});
  const std::string path = log->directory();
  log.reset();
  storage_.files->unsynced().forget(path);
}

void LogRemoval::forget(LogDir& home, const TopicPartition& id, Uuid topic_id) { add(home, {id, topic_id}); }

void LogRemoval::withhold_broker_epoch(LogDir& home) { home.state_->has_incomplete_replica = true; }

void LogRemoval::delete_refilled(LogDir& home, const TopicPartition& id, Uuid topic_id) {
  delete_old_copy(storage_, home, id,
                  {.path = home.path() + "/" + stray_directory_name(id, topic_id),
                   .to = home.path() + "/" + deleted_directory_name(id, topic_id)});
}

const std::vector<std::string>& LogRemoval::strays_at_startup(const LogDir& home) { return home.state_->strays; }

bool LogRemoval::holds(const TopicPartition& id) const {
  return !names_.empty() && names_.contains(id.directory_name());
}

bool LogRemoval::has_set_aside(const TopicPartition& id) const { return set_aside_.contains(id.directory_name()); }

void LogRemoval::retry_now() { std::ranges::for_each(rounds_, &Rounds::retry_now); }

bool LogRemoval::busy() const { return std::ranges::any_of(rounds_, &Rounds::busy); }

void LogRemoval::add(LogDir& home, Entry entry) {
  names_.insert(entry.id.directory_name());
  home.exclude_from_clean_shutdown(entry.id);  // The log has not been closed.
  // Other shards read this table, so its structure must not change.
  auto& at_startup = home.state_->durable_offsets;
  const auto mark = at_startup.find(mark_name(entry.topic_id, entry.id.partition));
  if (mark != at_startup.end()) mark->second = 0;
  auto rounds = std::ranges::find(rounds_, &home, &Rounds::home);
  if (rounds == rounds_.end()) rounds = rounds_.insert(rounds, std::make_unique<Rounds>(*this, home));
  (*rounds)->add(std::move(entry));
}

void LogRemoval::finish(LogDir& home, const Entry& entry, Status outcome) {
  const std::string name = entry.id.directory_name();
  names_.erase(names_.find(name));
  if (entry.set_aside) set_aside_.erase(name);
  if (outcome) {
    const std::lock_guard guard(home.state_->checkpoints_mutex);
    home.state_->offline_logs.erase(name);
  }
  done_(home, entry.id, outcome);
}

// This runs on a worker thread.
Status LogRemoval::erase_offsets(FileSystem& files, LogDir& home, const std::deque<Entry>& entries) {
  const auto is_removed = [&](Uuid topic_id, const std::string& name) {
    return std::ranges::any_of(
        entries, [&](const Entry& entry) { return entry.topic_id == topic_id && entry.id.directory_name() == name; });
  };
  if (home.unfinished_replay) {
    if (const Status dropped = home.unfinished_replay->discard(files, is_removed); !dropped) return dropped;
  }
  std::vector<TopicPartition> ids;
  std::ranges::transform(entries, std::back_inserter(ids), &Entry::id);
  if (const Status forgotten = home.forget(ids); !forgotten) return forgotten;
  if (const Status saved = home.state_->save_log_starts(); !saved) return saved;
  home.state_->drop_kept_marks();
  std::vector<SyncPath> paths = home.checkpoint_paths();
  const Result<std::vector<DirectoryEntry>> names = files.list(home.path());
  if (!names) return std::unexpected(names.error());
  for (const DirectoryEntry& file : *names) {
    if (!file.is_directory && file.name.starts_with(kDurableMarks)) paths.push_back({home.state_->path(file.name)});
  }
  for (const SyncPath& each : paths) {
    if (const Status synced = sync_once(files, each); !synced) return synced;
  }
  return {};
}

}  // namespace pelton::storage
