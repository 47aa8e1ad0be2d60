#include "storage/log/write/sync_queue.h"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "storage/file/drain.h"
#include "storage/file/lookup_files.h"
#include "storage/file/shared_sync.h"
#include "storage/file/write_budget.h"
#include "storage/format/checkpoint.h"
#include "storage/journal/shared_journal.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/busy_commits.h"
#include "storage/log/write/catch_up.h"
#include "storage/log/write/cut_barrier.h"
#include "storage/log/write/group_writeback.h"
#include "storage/log/write/log_tail.h"
#include "storage/log/write/resume_points.h"
#include "storage/log/write/write_gate.h"
#include "storage/log/write/writeback.h"

namespace pelton::storage {
namespace {

// These limits apply to one log directory.
constexpr size_t kMinRunning = 4;
constexpr size_t kMaxRunning = 12;
constexpr size_t kMaxWritebacks = 32;
// Only a group whose writeback hangs needs more than two. Beyond this number, logs are synced without one.
constexpr size_t kMaxGroups = 4;
constexpr uint64_t kLongSyncBytes = uint64_t{32} << 20;
// Two awaited writes within this time make a disk paced.
constexpr uint64_t kSteadyWritesNs = 1'000'000'000;
// A sync that cannot start yet is tried again after this time.
constexpr uint64_t kPostponeNs = 100'000'000;

// The first segment with bytes that are not synced. A synced end at the end of a closed segment is the
// beginning of the next.
size_t first_unsynced(Log::Parts& log) {
  size_t at = log.segments.index_of(log.sync.end().offset);
  return std::min(at, log.segments.size() - 1);
}

OpenMode open_mode_of(const SyncPath& path) { return path.is_directory ? OpenMode::kDirectory : OpenMode::kRead; }

Journal* journal_of(const Log::Parts& log) {
  return log.sync.directory() != nullptr ? log.sync.directory()->journal.get() : nullptr;
}

// Returns how much a sync up to `end` has to write.
uint64_t unwritten_bytes(const Log::Parts& log, const LogPosition& end) {
  const LogPosition& synced = log.sync.end();
  const LogPosition written_back{synced.offset, log.writeback.segment_base, log.writeback.position};
  const auto place = [](const LogPosition& at) { return std::pair(at.segment_base, at.position); };
  const LogPosition& from = place(written_back) > place(synced) ? written_back : synced;
  return place(from) < place(end) ? log.segments.bytes_between(from, end) : 0;
}

// Returns whether the log has to become durable beyond what is synced or in the journal.
bool lacks_durability(const Log::Parts& log) {
  return log.sync.journal().goal > later_of(log.sync.end(), log.sync.journal().staged).offset;
}

// Batches with acks=1 have to reach the file at once, and the next ones probably will too.
bool may_hold_writes(const Log::Parts& log) {
  return log.config.synced() && !is_catching_up(log) && log.tail.goal <= log.sync.end().offset;
}

size_t count_up_to(const SyncList& logs, size_t most) {
  return std::ranges::distance(logs | std::views::take(most));
}

// Returns whether more logs wait than can be synced in parallel, or enough for a shared sync.
bool is_long(const SyncList& logs, const DirectorySync& within) {
  const size_t count = count_up_to(logs, kMaxRunning + 1);
  return count > kMaxRunning || (within.shared && within.shared->may_replace(count));
}

// Returns null if all groups are in use.
GroupWriteback* free_group(DirectorySync& within) {
  const auto found = std::ranges::find(within.groups, false, &GroupWriteback::running);
  if (found != within.groups.end()) return found->get();
  if (within.groups.size() == kMaxGroups) return nullptr;
  return within.groups.emplace_back(std::make_unique<GroupWriteback>(within)).get();
}

// The files that the log had when the sync started are durable, and so are their names.
void note_files_durable(Log::Parts& log, const LogPosition& covers) {
  for (auto& segment : log.segments) {
    if (segment->base_offset() <= covers.segment_base) segment->set_name_durable();
  }
  log.sync.note_files_synced(covers.segment_base, log.active().base_offset());
}

}  // namespace

FileSync::FileSync(SyncQueue& queue_)
    : queue(queue_), op(Completion::bind<&FileSync::on_done>(this)) {}

DirectorySync::DirectorySync(SyncQueue& queue_, std::string path_)
    : queue(queue_),
      path(std::move(path_)),
      op(Completion::bind<&DirectorySync::on_done>(this)),
      busy(std::make_unique<BusyCommits>(*this)) {}

DirectorySync::~DirectorySync() = default;

SyncQueue::SyncQueue(Loop& loop, LookupFiles& files, StorageCounters& counters, size_t max_open_files)
    : loop_(loop),
      io_(loop.io()),
      jobs_(files.work()),
      unsynced_(files.unsynced()),
      counters_(counters),
      max_open_files_(max_open_files),
      retry_(Timer::bind<&SyncQueue::on_retry_due>(this)) {}

SyncQueue::~SyncQueue() {
  abandon_journals();
  drain(io_, [this] { return busy(); });
  loop_.timers().cancel(retry_);
  for (auto& directory : directories_) io_.files().close(directory->directory);
}

bool SyncQueue::busy() const {
  bool running = !running_file_syncs_.empty();
  for (const auto& directory : directories_) {
    running |= directory->running || (directory->journal && directory->journal->busy());
    running |= std::ranges::any_of(directory->groups, &GroupWriteback::running);
    running |= directory->writeback && directory->writeback->running();
    running |= directory->catch_up && directory->catch_up->running();
    running |= directory->marks && directory->marks->writing();
  }
  return running;
}

bool SyncQueue::idle() const {
  auto is_idle = [](const auto& each) {
    if (each->busy->has_waiting_logs() || !each->bulk.empty()) return false;
    return each->wanted.empty() && (!each->journal || each->journal->idle()) && (!each->cuts || each->cuts->idle());
  };
  return postponed_.empty() && unreported_.empty() && !busy() && std::ranges::all_of(directories_, is_idle);
}

Result<DirectorySync*> SyncQueue::directory(const std::string& path) {
  for (auto& known : directories_) {
    if (known->path == path) return known.get();
  }
  Result<FileFd> fd = io_.files().open(path, OpenMode::kDirectory);
  if (!fd) return std::unexpected(fd.error());
  directories_.push_back(std::make_unique<DirectorySync>(*this, path));
  directories_.back()->directory = *fd;
  jobs_.watch(path, directories_.back()->watch);
  // Every write to such a file system waits for its server.
  if (io_.files().space(path).value_or(FileSystemSpace{}).write_through)
    directories_.back()->congested_until_ns = UINT64_MAX;
  return directories_.back().get();
}

void SyncQueue::want(Log::Parts& log, int64_t offset) {
  if (!log.access.may(Activity::kSync)) return;
  log.sync.raise_goal(offset);
  log.writeback.sync_requested = true;
  Writeback::make_way(log);
  // The end of the tail's write asks again. What is in the file does not wait for a tail that is stuck.
  want_in_file(log, offset);
  if (log.has_tail() && offset > log.offsets.file_end().offset && !log.tail.stuck) return;
  if (log.sync.in_flight()) return;
  bool& queued_as_bulk = log.sync.journal().queued_as_bulk;
  if (queued_as_bulk && !is_bulk(log)) log.ListHook<SyncTag>::unlink();
  if (log.ListHook<SyncTag>::is_linked()) return;
  const bool is_busy = lacks_durability(log) && may_hold_writes(log) && CommitMeter::uses_groups(log);
  queued_as_bulk = !is_busy && is_bulk(log) && log.home->scheduler->write_budget().is_saturated();
  if (is_busy) return log.sync.directory()->busy->add(log);
  (queued_as_bulk ? log.sync.directory()->bulk : log.sync.directory()->wanted).push_back(log);
}

bool SyncQueue::is_bulk(const Log::Parts& log) {
  const JournalState& state = log.sync.journal();
  return log.offsets.written_end().offset <= state.bulk_until &&
         later_of(log.sync.end(), state.staged).offset >= state.bulk_from;
}

void SyncQueue::want(DirectorySync& within, std::vector<SyncPath> paths, SyncWaiter& waiter) {
  waiter.within = &within;
  waiter.paths = std::move(paths);
  within.waiters.push_back(waiter);
}

bool SyncQueue::has_new_files(Log::Parts& log) {
  return !log.sync.directory_durable() || log.sync.has_unsynced_roll() || !log.active().name_durable();
}

void SyncQueue::want_durable(Log::Parts& log) {
  if (journal_of(log) == nullptr || !log.config.synced()) return want(log, log.offsets.written_end().offset);
  log.sync.journal().goal = log.offsets.written_end().offset;
  if (lacks_durability(log)) {
    Writeback::make_way(log);
  } else if (has_new_files(log) && log.sync.journal().member < 0) {
    want(log, log.sync.goal());
  }
  if (!log.sync.in_flight()) pursue_goal(log);
}

void SyncQueue::want_after_roll(Log::Parts& log) {
  // The next batch is either synced with the new files, or goes to the journal, whose checkpoint syncs them in turn.
  // Compaction and uploads would have to wait for that.
  const bool is_needed = log.config.compact_policy || log.config.remote_storage || is_catching_up(log);
  if (journal_of(log) != nullptr && log.config.synced() && !is_needed && log.pending->has_queued()) return;
  const int64_t base_offset = log.active().base_offset();
  Writeback* writeback = Writeback::for_roll(log);
  // The sync of a synced topic covers the new segment too.
  const int64_t offset = log.config.synced() ? std::max(log.offsets.next(), base_offset) : base_offset;
  if (writeback != nullptr && writeback->sync_later(log, offset)) return;
  // The sync of a large segment that has not been written back fills the disk's queue.
  if (writeback == nullptr && !log.config.synced() && log.segments[log.segments.size() - 2].size() >= kLongSyncBytes) {
    log.storage.appends->workers().expect_congestion(*log.sync.directory());
  }
  want(log, base_offset);
}

// Creating a topic or a producer id writes to the metadata log twice, but no steady stream of syncs follows.
void SyncQueue::pace_writes(Log::Parts& log) {
  const uint64_t now_ns = loop_.now_ns();
  if (log.config.synced() && !is_catching_up(log) && !log.directory->ends_with("/__cluster_metadata-0")) {
    const uint64_t before_ns = std::exchange(log.sync.directory()->awaited_write_ns, now_ns);
    const bool steady = before_ns != 0 && before_ns != now_ns && now_ns - before_ns < kSteadyWritesNs;
    if (steady) log.home->scheduler->note_waiting_clients(now_ns);
  }
  if (Writeback* writeback = Writeback::of(log)) writeback->note_written(log);
}

// No sync of the log is in flight. If one is, its end calls this.
void SyncQueue::pursue_goal(Log::Parts& log) {
  if (!lacks_durability(log)) return;
  if (log.sync.goal() >= log.sync.journal().goal || !journal_of(log)->catch_up(log)) want(log, log.sync.journal().goal);
}

void SyncQueue::share_journals(std::shared_ptr<const JournalGroups> groups, Shard& shard) {
  journal_groups_ = std::move(groups);
  shard_ = &shard;
}

void SyncQueue::note_written(Log::Parts& log, std::span<const iovec> batches, uint64_t bytes) {
  if (log.sync.directory() == nullptr) return;
  pace_writes(log);
  if (!log.config.synced() || journal_options_.max_bytes == 0) return;
  DirectorySync& within = *log.sync.directory();
  if (!within.journal) {
    if (is_catching_up(log)) return;  // The journal would grow for a shard on which no client waits yet.
    auto shared = journal_groups_ ? journal_groups_->journal(shard_->id(), within.path)
                                  : std::make_shared<SharedJournal>(within.path, journal_options_, 1);
    within.journal = std::make_unique<Journal>(loop_, unsynced_, within, counters_, std::move(shared), shard_,
                                               log.home->scheduler);
  }
  grow_tail_reserve(log);
  within.journal->add(log, batches, bytes);
}

// Otherwise a power loss could bring back the batches that were cut, in the place of journaled ones.
void SyncQueue::note_cut(Log::Parts& log) { log.sync.journal().direct_until = log.offsets.written_end().offset + 1; }

bool SyncQueue::may_change_below(Log::Parts& log, int64_t end_offset) {
  Journal* journal = journal_of(log);
  return journal == nullptr || journal->may_change_below(log, end_offset);
}

bool SyncQueue::keeps_entries(const Log::Parts& log) {
  return journal_of(log) != nullptr && journal_of(log)->keeps_entries(log);
}

void SyncQueue::close_journals() {
  journal_options_.max_bytes = 0;
  for (auto& directory : directories_) {
    if (directory->journal) directory->journal->close();
  }
}

void SyncQueue::abandon_journals() {
  journal_options_.max_bytes = 0;
  for (auto& directory : directories_) {
    if (directory->journal) directory->journal->abandon();
  }
}

void SyncQueue::forget(Log::Parts& log) {
  if (Journal* journal = journal_of(log)) journal->forget(log);
  Writeback::forget(log);
  WriteGate::forget(log);
  if (log.sync.plan() != nullptr) log.sync.plan()->log = nullptr;
  log.sync.detach_plan();
  if (log.ListHook<SyncTag>::is_linked()) log.ListHook<SyncTag>::unlink();
}

std::vector<SyncPath> SyncQueue::take_unsynced_paths(Log::Parts& log) {
  // A new log has no entry for the files that it was created with, so that an idle one takes no memory.
  if (!log.sync.directory_durable()) unsynced_.add({.path = log.path(kPartitionMetadata)});
  if (log.sync.plan() != nullptr) {
    for (const SyncPath& in_flight : log.sync.plan()->paths) unsynced_.add(in_flight);
  }
  return unsynced_.take(*log.directory);
}

// A sync that hangs holds up no other.
bool SyncQueue::is_occupied(const DirectorySync& within, uint64_t limits) const {
  return within.disk && within.disk->is_occupied(loop_.now_ns(), limits) &&
         !within.health->has_stopped(patience::kPromptly, loop_.now_ns());
}

// A sync can end before it has started an operation, and its observer may then call start() again.
void SyncQueue::start() {
  if (std::exchange(starting_, true)) return;
  // An observer may also add a directory, or queue a log in one that has been served already.
  for (size_t served = 0; served < directories_.size();) served = start_next(*directories_[served]) ? 0 : served + 1;
  for (auto& directory : directories_) {
    if (!directory->running && !directory->waiting.empty()) start_directory_sync(*directory);
    if (directory->journal) directory->journal->note_progress();
    directory->busy->consider();
  }
  starting_ = false;
}

// Returns whether it has taken anything from a queue.
bool SyncQueue::start_next(DirectorySync& within) {
  const size_t limit = std::clamp(max_open_files_ / 4 / directories_.size(), kMinRunning, kMaxRunning);
  const bool has_slot = within.file_syncs < limit;
  if (has_slot && !within.waiters.empty()) {
    FileSync& sync = take_sync(within);
    sync.waiter.splice(sync.waiter.end(), within.waiters, within.waiters.begin());
    sync.paths = sync.waiter.front().paths;
    begin(sync);
    return true;
  }
  if (!within.ready.empty()) {
    if (has_slot) begin(within.ready.front());
    return has_slot;
  }
  if (within.wanted.empty() && within.bulk.empty()) return false;
  // Only the end of one of its own syncs wakes a shard, so it may always have one.
  if (within.file_syncs > 0 && is_occupied(within)) {
    if (!retry_.active()) loop_.timers().start(retry_, loop_.now_ns() + kPostponeNs);
    return false;
  }
  const bool takes_bulk = !within.bulk.empty() && (within.wanted.empty() || within.bulk_is_next);
  SyncList& logs = takes_bulk ? within.bulk : within.wanted;
  // Each further wave of separate syncs would need another commit of the file system.
  const bool as_group = !takes_bulk && is_long(logs, within);
  if (as_group ? std::ranges::any_of(within.groups, &GroupWriteback::holds_syncs) : !has_slot) return false;
  within.bulk_is_next = !takes_bulk;
  if (as_group) {
    start_group(within, logs);
    return true;
  }
  Log::Parts& log = logs.front();
  logs.pop_front();
  if (!is_due(log)) return true;
  FileSync& sync = plan(log);
  sync.in_flight.begin(*within.disk, within.disk->sync_cost_ns(unwritten_bytes(log, sync.covers)));
  begin(sync);
  return true;
}

// Takes at least one log, and more while the disk has time for them. Returns the number of syncs.
size_t SyncQueue::start_group(DirectorySync& within, SyncList& logs, uint64_t commit) {
  GroupWriteback* group = free_group(within);
  // Syncs of busy logs end together, so half of their time is in flight on average.
  const uint64_t limits = commit != 0 ? 2 : 1;
  bool has_clients = false;
  size_t syncs = 0;
  while (!logs.empty() && syncs < GroupWriteback::kMaxLogs && (syncs == 0 || !is_occupied(within, limits))) {
    Log::Parts& log = logs.front();
    logs.pop_front();
    if (!is_due(log)) continue;
    FileSync& sync = plan(log);
    ++syncs;
    // The operations of a group overlap with its bytes.
    const uint64_t bytes_ns = within.disk->write_budget().time_for(unwritten_bytes(log, sync.covers));
    sync.in_flight.begin(*within.disk, std::max(within.disk->sync_cost_ns(0), bytes_ns));
    sync.commit = commit;
    sync.group_began_ns = io_.now_ns();
    has_clients = has_clients || is_awaited(sync);
    sync.holds_writes = is_awaited(sync) && may_hold_writes(log);
    if (sync.holds_writes) loop_.timers().start(sync.hold_limit, loop_.now_ns() + kMaxCommitDelayNs);
    group != nullptr ? group->add(sync) : within.ready.push_back(sync);
  }
  if (group == nullptr || syncs == 0) return syncs;
  const bool may_share = !has_clients && within.shared && GroupWriteback::takes_bursts(*within.disk);
  group->start({.joins_shards = commit != 0,
                .max_open_files = std::clamp(max_open_files_ / 8 / directories_.size(), kMinRunning, kMaxWritebacks),
                .may_share = may_share,
                .queued_logs = may_share ? count_up_to(logs, GroupWriteback::kMaxQueuedLogs) : 0});
  return syncs;
}

bool SyncQueue::holds_writes(const Log::Parts& log) {
  return log.sync.plan() != nullptr && log.sync.plan()->holds_writes &&
         log.tail.goal <= log.offsets.written_end().offset;
}

void SyncQueue::release_writes() {
  for (const std::unique_ptr<FileSync>& sync : running_file_syncs_) sync->release_writes();
}

void FileSync::release_writes() {
  if (!std::exchange(holds_writes, false)) return;
  queue.loop_.timers().cancel(hold_limit);
  if (log != nullptr && log->pending) log->storage.appends->mark_dirty(*log);
}

FileSync& SyncQueue::take_sync(DirectorySync& within) {
  if (idle_file_syncs_.empty()) idle_file_syncs_.push_back(std::make_unique<FileSync>(*this));
  running_file_syncs_.push_back(std::move(idle_file_syncs_.back()));
  idle_file_syncs_.pop_back();
  FileSync& sync = *running_file_syncs_.back();
  sync.within = &within;
  return sync;
}

void SyncQueue::release_sync(FileSync& sync) {
  sync.release_writes();
  sync.within->busy->on_sync_ended(sync);
  if (sync.log != nullptr) std::exchange(sync.log, nullptr)->sync.detach_plan();
  sync.waiter.clear();
  sync.paths.clear();
  sync.next_path = 0;
  sync.inode_loaded = false;
  sync.group_began_ns.reset();
  sync.commit = 0;
  sync.writeback_result = 0;
  sync.is_shared = false;
  sync.operation.drop();
  sync.in_flight.end();
  --sync.within->file_syncs;
  auto slot = std::ranges::find(running_file_syncs_, &sync, &std::unique_ptr<FileSync>::get);
  idle_file_syncs_.push_back(std::move(*slot));
  running_file_syncs_.erase(slot);
}

// Updates the goal of a log that leaves the queue, and returns whether it needs a sync.
bool SyncQueue::is_due(Log::Parts& log) {
  if (lacks_durability(log)) log.sync.raise_goal(log.sync.journal().goal);
  if (!log.access.may(Activity::kBookkeeping)) return false;
  want_in_file(log, log.sync.goal());
  const LogPosition& file_end = log.offsets.file_end();
  if (std::min(log.sync.goal(), file_end.offset) > log.sync.end().offset) return true;
  return has_new_files(log) && file_end.segment_base == log.active().base_offset();
}

bool SyncQueue::is_awaited(const SyncPlan& sync) {
  const Log::Parts* log = sync.log;
  return log != nullptr && log->config.synced() && !is_catching_up(*log) &&
         sync.covers.offset > log->sync.journal().staged.offset;
}

FileSync& SyncQueue::plan(Log::Parts& log) {
  FileSync& sync = take_sync(*log.sync.directory());
  if (!log.sync.directory()->disk) log.sync.directory()->disk = log.home->scheduler;
  if (has_new_files(log)) {
    unsynced_.add({.path = *log.directory, .is_directory = true});
    sync.paths = take_unsynced_paths(log);
  }
  // The roll of a log that is not synced after every write does not ask for the records in the new segment.
  int64_t active = log.active().base_offset();
  bool closed_only = !log.config.synced() && log.sync.goal() <= active && active <= log.offsets.file_end().offset;
  sync.covers = closed_only ? LogPosition{active, active, 0} : log.offsets.file_end();
  sync.next_segment = log.segments[first_unsynced(log)].base_offset();
  sync.last_segment = sync.covers.offset > active ? active : active - 1;
  sync.log = &log;
  log.sync.attach_plan(sync);
  log.sync.start(sync.covers, closed_only || log.has_tail());
  return sync;
}

void SyncQueue::begin(FileSync& sync) {
  sync.unlink();
  ++sync.within->file_syncs;
  if (sync.is_shared) {
    sync.next_segment = sync.last_segment + 1;
    sync.next_path = sync.paths.size();
  }
  sync.writeback_result < 0 ? end(sync, sync.writeback_result) : step(sync);
}

void SyncQueue::step(FileSync& sync) {
  bool wanted = sync.log != nullptr ? sync.log->access.may(Activity::kBookkeeping) : !sync.waiter.empty();
  if (!wanted) return end(sync, -ECANCELED);
  sync.within->watch->track(DiskQueue::kSyncs, sync.operation, io_.now_ns());
  Result<bool> started = sync_next_segment(sync);
  if (started && !*started) started = sync_next_path(sync);
  if (!started) return is_transient(started.error()) ? postpone(sync) : end(sync, -started.error().code);
  if (*started) return;
  int32_t result = 0;
  for (const SyncPath& each : sync.paths) {
    if (each.is_directory) result = std::min(result, unsynced_.failure_of(each.path));
  }
  end(sync, result);
}

// Where the file system cannot tell what is in memory, the shard opens the path after the task has.
bool SyncQueue::load_if_cold(FileSync& sync, const SyncPath& path) {
  if (std::exchange(sync.inode_loaded, false)) return false;
  const int64_t file = io_.try_open(path.path, open_mode_of(path));
  if (file >= 0) io_.files().close(static_cast<FileFd>(file));
  if (file != -EAGAIN) return false;
  sync.cold = path;
  io_.run_task(sync.task.on_disk(sync.within->path));
  return true;
}

// The open that follows on the shard finds any error.
int32_t FileSync::load_inode(FileSystem& files) {
  std::ignore = OpenFile::open(files, cold.path, open_mode_of(cold));
  return 0;
}

void FileSync::on_inode_loaded(int32_t) {
  inode_loaded = true;
  queue.step(*this);
  queue.start();
}

// Retention may delete segments between two steps, so each one is looked up by its offset.
Result<bool> SyncQueue::sync_next_segment(FileSync& sync) {
  if (sync.log == nullptr) return false;
  auto& segments = sync.log->segments;
  auto next = std::ranges::lower_bound(segments, sync.next_segment, {}, &Segment::base_offset);
  if (next == segments.end() || (*next)->base_offset() > sync.last_segment) return false;
  Segment& segment = **next;
  if (!segment.is_open() && load_if_cold(sync, {.path = segment.path(kLogSuffix)})) return true;
  Result<FileFd> fd = segment.file();
  if (!fd) return std::unexpected(fd.error());
  sync.next_segment = segment.base_offset() + 1;
  sync.pin = SegmentPin(&segment);
  ++counters_.syncs;
  io_.sync(*fd, sync.op);
  return true;
}

Result<bool> SyncQueue::sync_next_path(FileSync& sync) {
  for (; sync.next_path < sync.paths.size(); ++sync.next_path) {
    const SyncPath& next = sync.paths[sync.next_path];
    if (load_if_cold(sync, next)) return true;
    Result<OpenFile> file = OpenFile::open(io_.files(), next.path, open_mode_of(next));
    // A file that has been deleted needs no sync, but the records of a log are lost with its directory.
    if (!file && file.error().code == ENOENT && (!next.is_directory || sync.log == nullptr)) continue;
    if (!file) return std::unexpected(file.error());
    FileFd fd = sync.file.emplace(std::move(*file)).fd();
    if (next.is_directory) {
      io_.sync_directory(fd, sync.op);
    } else {
      io_.sync(fd, sync.op);
    }
    return true;
  }
  return false;
}

void FileSync::on_done(int32_t result) {
  operation.end(queue.io_.now_ns());
  if (file) {
    file.reset();
    const SyncPath& synced = paths[next_path++];
    if (result < 0 && synced.is_directory) queue.unsynced_.note_failed_sync(synced.path, result);
  } else {
    pin.reset();
    const uint64_t took_ns = queue.io_.now_ns() - group_began_ns.value_or(operation.started_ns());
    queue.counters_.sync_times.add(took_ns);
    if (SyncQueue::is_awaited(*this)) within->disk->note_client_sync(took_ns, queue.io_.now_ns());
  }
  if (result < 0) {
    if (within->marks) within->marks->note_failed_sync();
    queue.end(*this, result);
  } else {
    queue.step(*this);
  }
  queue.start();
}

void SyncQueue::postpone(FileSync& sync) {
  if (sync.log != nullptr) {
    for (const SyncPath& each : sync.paths) unsynced_.add(each);
    sync.log->sync.finish();
    postponed_.push_back(*sync.log);
  }
  postponed_waiters_.splice(postponed_waiters_.end(), sync.waiter);
  release_sync(sync);
  if (!retry_.active()) loop_.timers().start(retry_, loop_.now_ns() + kPostponeNs);
}

void SyncQueue::on_retry_due() {
  while (!postponed_.empty()) {
    Log::Parts& log = postponed_.back();
    postponed_.pop_back();
    log.sync.directory()->wanted.push_front(log);
  }
  while (!postponed_waiters_.empty()) {
    SyncWaiter& waiter = postponed_waiters_.back();
    postponed_waiters_.pop_back();
    waiter.within->waiters.push_front(waiter);
  }
  start();
}

void SyncQueue::end(FileSync& sync, int32_t result) {
  Log::Parts* log = sync.log;
  SyncWaiter* waiter = sync.waiter.empty() ? nullptr : &sync.waiter.front();
  LogPosition covers = sync.covers;
  bool new_files = !sync.paths.empty();
  release_sync(sync);
  if (waiter != nullptr) return waiter->done(waiter->owner, result);
  if (log == nullptr) return;
  if (result < 0) return finish(*log, result);
  if (!log->sync.directory_durable()) return log->sync.directory()->waiting.push_back(*log);
  if (note_synced(*log, covers, new_files)) write_marks(*log);
  finish(*log, result);
}

// Returns whether the log's mark has to be written now. Those of journaled batches are written once for a checkpoint.
bool SyncQueue::note_synced(Log::Parts& log, const LogPosition& covers, bool new_files) {
  if (new_files) note_files_durable(log, covers);
  advance(log, covers);
  return log.sync.journal().member < 0 || covers.offset > log.sync.journal().staged.offset;
}

// The kernel throttles even this small write while the disk is congested.
void SyncQueue::write_marks(Log::Parts& log) {
  DurableMarks* marks = log.sync.directory()->marks.get();
  if (marks == nullptr) return;
  AppendWorkers& workers = log.storage.appends->workers();
  DirectorySync& disk = *log.sync.directory();
  if (workers.congested(disk)) return marks->flush_in_background(io_);
  const uint64_t started_ns = io_.now_ns();
  marks->flush();
  workers.note_direct_write(disk, 0, io_.now_ns() - started_ns);
}

void SyncQueue::start_directory_sync(DirectorySync& directory) {
  directory.covered.swap(directory.waiting);
  directory.running = true;
  directory.watch->track(DiskQueue::kSyncs, directory.operation, io_.now_ns());
  io_.sync_directory(directory.directory, directory.op);
}

void DirectorySync::on_done(int32_t result) {
  operation.end(queue.io_.now_ns());
  if (result < 0) queue.unsynced_.note_failed_sync(path, result);
  result = queue.unsynced_.failure_of(path);
  if (result < 0 && marks) marks->note_failed_sync();
  if (result == 0) {
    for (Log::Parts& log : covered) {
      note_files_durable(log, log.sync.covers());
      SyncQueue::advance(log, log.sync.covers());
    }
    if (!covered.empty()) queue.write_marks(covered.front());
  }
  while (!covered.empty()) {
    Log::Parts& log = covered.front();
    covered.pop_front();
    if (queue.end_sync(log, result)) queue.note_durable(log);
  }
  queue.report_durable();
  // An observer may call start(), which must not reuse `covered` before it is empty.
  running = false;
  queue.start();
}

void SyncQueue::advance(Log::Parts& log, const LogPosition& covers) {
  if (log.access.may(Activity::kBookkeeping) && log.sync.advance(covers)) log.set_mark();
}

// Unlike a sync, a step of the writeback is no reason to make the log's new files durable.
void SyncQueue::finish_writeback(Log::Parts& log, int32_t result) {
  if (result < 0 || log.writeback.sync_requested) return finish(log, result);
  log.sync.finish();
  if (log.access.may(Activity::kBookkeeping)) pursue_goal(log);
  WriteGate::recount(log);
}

// Returns whether on_synced() is due. Otherwise the observer may have destroyed the log.
bool SyncQueue::end_sync(Log::Parts& log, int32_t result) {
  log.sync.finish();
  if (!log.access.may(Activity::kBookkeeping)) return false;
  if (result < 0) {
    log.fail({-result});
    // start() can run inside a call of the observer, so the end of the iteration reports that failure.
    if (!starting_) log.tell_failure();
    return false;
  }
  if (log.sync.end().offset < log.sync.goal() || has_new_files(log)) want(log, log.sync.goal());
  pursue_goal(log);
  WriteGate::recount(log);
  if (log.resume_points) log.resume_points->save_durable();
  return true;
}

void SyncQueue::finish(Log::Parts& log, int32_t result) {
  if (end_sync(log, result)) log.observer.on_synced();
}

void SyncQueue::note_durable(Log::Parts& log) {
  WriteGate::recount(log);
  if (!log.ListHook<DurableTag>::is_linked()) unreported_.push_back(log);
}

void SyncQueue::note_shared_sync(uint64_t took_ns) {
  ++counters_.file_system_syncs;
  counters_.file_system_sync_times.add(took_ns);
}

void SyncQueue::report_durable() {
  WorkStep step(loop_.budget());
  while (!unreported_.empty()) {
    if (step.must_yield()) return loop_.budget().defer(more_reports_);
    Log::Parts& log = unreported_.front();
    unreported_.pop_front();
    if (!log.state.failed()) log.observer.on_synced();
  }
}

}  // namespace pelton::storage
