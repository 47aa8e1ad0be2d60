#include "storage/log/write/journal.h"

#include <algorithm>
#include <cstring>
#include <limits>
#include <string_view>
#include <utility>

#include "storage/file/write_budget.h"
#include "storage/format/log_dir_names.h"
#include "storage/journal/shared_journal.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/write/log_tail.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

static_assert(Journal::kMaxBacklogBytes + kJournalBlock <= kMaxJournalEntryBytes);
constexpr size_t kReadBackCost = 4;
// A producer with acks=1 waits for no round, so on a saturated disk the second write would only halve its bandwidth.
constexpr uint64_t kMaxFloodBacklogBytes = uint64_t{16} << 10;
// Further batches wait for the creation of the file.
constexpr size_t kMaxBatchesWithoutFile = 12;
// A round waits at most this long for the rest of a request's batches.
constexpr uint64_t kMaxCommitGatherNs = 50'000'000;
// Logs that wait for room look this often, because no message announces it.
constexpr uint64_t kRoomPollNs = 1'000'000;
// A journal without a round for this long counts as idle.
constexpr uint64_t kJournalTickNs = 1'000'000'000;
// A checkpoint begins when the oldest live entry has this age.
constexpr uint64_t kMaxEntryAgeNs = 30'000'000'000;
// An idle journal looks this often for released rounds to erase.
constexpr uint64_t kErasurePollNs = 10'000'000'000;

std::string_view directory_name_of(const Log::Parts& log) {
  return std::string_view(*log.directory).substr(log.sync.directory()->path.size() + 1);
}

// Returns the end of what is durable or will be without a sync.
LogPosition covered_end(const Log::Parts& log) { return later_of(log.sync.end(), log.sync.journal().staged); }

uint64_t uncovered_bytes(const Log::Parts& log) {
  return log.segments.bytes_between(covered_end(log), log.offsets.written_end());
}

size_t entry_size(const Log::Parts& log, uint64_t bytes) {
  return journal_entry_header_size(directory_name_of(log)) + bytes;
}

void stop_waiting(Log::Parts& log) {
  log.ListHook<JournalTag>::unlink();
  log.sync.journal().waiting_ns = 0;
}

JournalBegins files_begun_at(const Log::Parts& log, uint64_t position) {
  if (position > 0) return JournalBegins::kNothing;
  if (!log.sync.directory_durable() && log.segments.size() == 1) return JournalBegins::kLog;
  return log.active().name_durable() ? JournalBegins::kNothing : JournalBegins::kSegment;
}

}  // namespace

Journal::Journal(Loop& loop, UnsyncedFiles& unsynced, DirectorySync& directory, StorageCounters& counters,
                 std::shared_ptr<SharedJournal> shared, Shard* shard, std::shared_ptr<DiskScheduler> disk)
    : loop_(loop),
      directory_(directory),
      counters_(counters),
      shared_(std::move(shared)),
      lane_(shared_->attach({this, &loop, &unsynced, shard})),
      checkpoint_(loop, directory, *shared_, members_, std::move(disk), [this] { note_progress(); }) {}

Journal::~Journal() {
  loop_.timers().cancel(tick_);
  loop_.timers().cancel(gather_limit_);
}

bool Journal::busy() const { return shared_->busy(lane_); }

bool Journal::idle() const {
  if (life_ == Life::kDraining || life_ == Life::kClosing) return false;
  return !shared_->is_writer(lane_) && requests_ == 0 && entries_.empty() && waiting_.empty() && lane_.queued() == 0 &&
         !checkpoint_.in_progress() && !checkpoint_wanted_;
}

// Returns whether the last `bytes` of the log may be an entry, if there is room. `queued_bytes` are about to follow.
bool Journal::may_take(Log::Parts& log, uint64_t bytes, uint64_t queued_bytes) {
  const std::string_view name = directory_name_of(log);
  if (life_ != Life::kOpen || abandoned_ || !log.access.may(Activity::kBookkeeping) || !log.config.synced())
    return false;
  // The metadata log decides which topics exist and whether a journal is replayed, so it cannot depend on one.
  if (log.topic_id.is_zero() || name == kMetadataLog || name.size() > std::numeric_limits<uint8_t>::max()) {
    return false;
  }
  if (bytes + queued_bytes == 0 || log.sync.end().offset < log.sync.journal().direct_until) return false;
  const LogPosition covered = covered_end(log);
  const LogPosition& written = log.offsets.written_end();
  const bool in_active = covered.segment_base == written.segment_base;
  if (!in_active && covered.offset != written.segment_base) return false;
  if ((in_active ? covered.position : 0) + bytes != written.position) return false;
  const uint64_t backlog = log.segments.bytes_between(log.sync.durable_end(), written);
  const bool is_acknowledged = log.tail.goal > std::max(log.tail.awaited_goal, log.sync.durable_end().offset);
  const bool is_flood = is_acknowledged && checkpoint_.disk().write_budget().is_saturated();
  return backlog + queued_bytes <= (is_flood ? kMaxFloodBacklogBytes : kMaxBacklogBytes) &&
         !CommitMeter::uses_groups(log);
}

bool Journal::expects(Log::Parts& log, uint64_t bytes) {
  return shared_->room() > bytes && may_take(log, uncovered_bytes(log), bytes);
}

// A few syncs are quicker than the creation of the file or a checkpoint that is overdue. A queue of them is not.
bool Journal::prefers_syncs() const {
  if (!shared_->has_file() && batches_without_file_ < kMaxBatchesWithoutFile) return true;
  return room_is_overdue_ && directory_.wanted.empty();
}

// Returns when that many bytes can be published.
Journal::Room Journal::find_room(size_t bytes) {
  if (life_ != Life::kOpen || abandoned_) return Room::kNone;
  const size_t room = shared_->room();
  const size_t length = kJournalRoundHeader + bytes;
  if (length + lane_.queued() <= room) {
    room_is_overdue_ = false;
    batches_without_file_ = 0;
    return Room::kNow;
  }
  if (room < kMaxJournalRoundBytes) request(JournalLane::kSpace);
  if (length <= room) return Room::kAfterRound;
  return shared_->expects_room(length) && !prefers_syncs() ? Room::kAfterRelease : Room::kNone;
}

Journal::Room Journal::room_for(Log::Parts& log, uint64_t bytes) {
  return may_take(log, bytes) ? find_room(entry_size(log, bytes)) : Room::kNone;
}

// Returns the place for the batches.
uint8_t* Journal::begin_entry(const Log::Parts& log, uint64_t bytes) {
  const auto position = static_cast<uint32_t>(log.offsets.written_end().position - bytes);
  const JournalTarget target{log.topic_id, directory_name_of(log), log.offsets.written_end().segment_base, position,
                             files_begun_at(log, position)};
  return encode_journal_entry_header(target, static_cast<uint32_t>(bytes), lane_.begin_entry());
}

void Journal::start_tick() { loop_.timers().start(tick_, loop_.now_ns() + kJournalTickNs); }

void Journal::report_logs() { shared_->change_logs(std::exchange(reported_logs_, members_.size()), members_.size()); }

void Journal::end_entry(Log::Parts& log, uint64_t bytes) {
  if (members_.empty()) cut_ns_ = loop_.now_ns();
  if (!tick_.active()) start_tick();
  if (log.sync.journal().member < 0) {
    log.sync.journal().member = static_cast<int32_t>(members_.size());
    members_.push_back({.log = &log});
    report_logs();
  }
  Member& member = members_[log.sync.journal().member];
  const int64_t start_offset = covered_end(log).offset;
  const uint64_t bulk_before = std::exchange(bulk_end_, bulk_end_ + (SyncQueue::is_bulk(log) ? bytes : 0));
  if (member.after_cut.offset < 0) member.after_cut = {start_offset, cut_sequence_};
  member.lane_end = lane_.publish(entry_size(log, bytes));
  directory_.meter.note_journaled(bytes);
  log.sync.journal().staged = log.offsets.written_end();
  if (entries_.empty()) directory_.watch->track(DiskQueue::kSyncs, oldest_entry_, loop_.io().now_ns());
  in_flight_.begin(checkpoint_.disk());
  entries_.push_back({&log, start_offset, log.offsets.written_end(), member.lane_end, bulk_before});
}

// Bulk entries take at most half of the time that may be in flight.
bool Journal::is_lane_long() const {
  const WriteBudget& budget = checkpoint_.disk().write_budget();
  return !entries_.empty() &&
         2 * budget.time_for(bulk_end_ - entries_.front().bulk_before) >= budget.in_flight_limit_ns();
}

// Small requests pass large ones.
bool Journal::must_queue(const Log::Parts& log) const {
  if (SyncQueue::is_bulk(log)) return !waiting_.empty() || is_lane_long();
  return !waiting_.empty() && !SyncQueue::is_bulk(waiting_.front());
}

void Journal::add(Log::Parts& log, std::span<const iovec> batches, uint64_t bytes) {
  if (must_queue(log) || !may_take(log, bytes)) return;
  const Room room = find_room(entry_size(log, bytes));
  // Batches that find no journal are synced, even if its file is ready before that sync starts.
  if (room == Room::kNone && !shared_->has_file()) {
    log.sync.journal().direct_until = log.offsets.written_end().offset;
    ++batches_without_file_;
  }
  if (room != Room::kNow) return;
  uint8_t* at = begin_entry(log, bytes);
  for (const iovec& piece : batches) at = static_cast<uint8_t*>(mempcpy(at, piece.iov_base, piece.iov_len));
  end_entry(log, bytes);
  // The rest of the request may have to wait until this entry has made room in the disk's budget.
  const bool may_block_rest = checkpoint_.disk().write_budget().is_saturated();
  if (log.offsets.written_end().offset > log.sync.journal().gathered_until || may_block_rest) return flush();
  shared_->begin_gathering(lane_);
  if (!gather_limit_.active()) loop_.timers().start(gather_limit_, loop_.now_ns() + kMaxCommitGatherNs);
}

bool Journal::catch_up(Log::Parts& log) {
  const uint64_t bytes = uncovered_bytes(log);
  const Room room = room_for(log, bytes);
  if (room == Room::kNone) {
    stop_waiting(log);
    return false;
  }
  if (room == Room::kNow && !must_queue(log)) {
    log.ListHook<JournalTag>::unlink();
    return read_back(log, bytes);
  }
  wait_for_room(log);
  return true;
}

void Journal::wait_for_room(Log::Parts& log) {
  if (log.ListHook<JournalTag>::is_linked()) return;
  if (log.sync.journal().waiting_ns == 0) log.sync.journal().waiting_ns = loop_.now_ns();
  waiting_.push_back(log);
  schedule_run();
}

// The syncs of a checkpoint that frees room follow each other closely.
bool Journal::is_overdue(uint64_t waiting_ns) const {
  const DiskActivity syncs = directory_.health->activity(DiskQueue::kSyncs);
  const uint64_t silent_since_ns = std::max(std::min(waiting_ns, syncs.oldest_ns), syncs.advanced_ns);
  const Patience& limit = patience::kJournal;
  return loop_.now_ns() >= std::min(silent_since_ns + limit.silent_ns(), waiting_ns + limit.oldest_ns());
}

// The wait for a round has no limit, like that of the entries in the round.
void Journal::serve_waiting() {
  WorkStep step(loop_.budget());
  while (!waiting_.empty() && !step.must_yield(kReadBackCost)) {
    Log::Parts& log = waiting_.front();
    const uint64_t bytes = uncovered_bytes(log);
    const Room room = room_for(log, bytes);
    if (room == Room::kAfterRound || (room == Room::kNow && SyncQueue::is_bulk(log) && is_lane_long())) return flush();
    if (room == Room::kAfterRelease) {
      room_is_overdue_ = is_overdue(log.sync.journal().waiting_ns);
      if (!prefers_syncs()) break;
    }
    waiting_.pop_front();
    if (room == Room::kNow && read_back(log, bytes)) continue;
    stop_waiting(log);
    if (bytes == 0) continue;
    directory_.queue.want(log, log.sync.journal().goal);
    starts_syncs_ = true;
  }
  if (!waiting_.empty()) loop_.timers().start(room_due_, loop_.now_ns() + kRoomPollNs);
}

bool Journal::read_back(Log::Parts& log, uint64_t bytes) {
  Segment& active = log.active();
  const uint64_t position = active.written() - bytes;
  const MutableBytes into(begin_entry(log, bytes), bytes);
  if (const size_t in_file = bytes - (active.tail() ? active.tail()->read(position, into) : 0); in_file > 0) {
    const Result<FileFd> file = active.ready_for_append() ? active.file() : sys_error(EAGAIN);
    if (!file || std::cmp_not_equal(loop_.io().try_read(*file, into.first(in_file), position), in_file)) return false;
  }
  end_entry(log, bytes);
  flush();
  return true;
}

void Journal::forget(Log::Parts& log) {
  log.ListHook<JournalTag>::unlink();
  if (log.sync.journal().staged.offset > log.sync.journal().durable.offset) {
    for (Entry& entry : entries_) {
      if (entry.log == &log) entry.log = nullptr;
    }
  }
  if (log.sync.journal().member < 0) return;
  Member& member = members_[log.sync.journal().member];
  member.log = nullptr;
  member.release_end = 0;
  // A later log can have the same key, so the release cannot wait for room.
  if (publish_release(member, log, std::numeric_limits<int64_t>::max()) == Room::kNow) {
    forgotten_end_ = member.release_end;
  } else {
    has_forgotten_ = true;
  }
  // The space of kept entries is free only after a checkpoint.
  if (log.state.failed()) want_checkpoint();
  note_progress();
}

Journal::Room Journal::publish_release(Member& member, const Log::Parts& log, int64_t offset) {
  const Room room = find_room(kJournalReleaseBytes);
  if (room != Room::kNow) return room;
  encode_journal_release({journal_key(log.topic_id, directory_name_of(log)), offset}, lane_.begin_entry());
  member.lane_end = member.release_end = lane_.publish(kJournalReleaseBytes);
  member.release_offset = offset;
  if (!tick_.active()) start_tick();
  flush();
  return room;
}

void Journal::request(JournalLane::Request request) {
  requests_ |= request;
  if (!running_) schedule_run();
}

void Journal::flush() { request(JournalLane::kFlush); }

void Journal::schedule_run() { loop_.at_turn_end(run_); }

// This runs at the end of an event loop iteration, after the segment writes, so that a round includes all of them.
void Journal::run() {
  if (abandoned_) return;
  running_ = true;
  on_lane_changed();
  serve_waiting();
  if (std::exchange(starts_syncs_, false)) directory_.queue.start();
  if (checkpoint_.advance(/*closes=*/life_ != Life::kOpen)) report_synced();
  if (life_ == Life::kDraining && entries_.empty() && waiting_.empty()) {
    life_ = Life::kClosing;
    request(JournalLane::kClose);
  }
  running_ = false;
  if (requests_ == 0 && !shared_->is_writer(lane_)) return;
  lane_.requests |= std::exchange(requests_, 0);
  shared_->run(lane_);
}

void Journal::on_round_started(size_t bytes) {
  ++counters_.journal_writes;
  counters_.journal_bytes += bytes;
}

// begin_checkpoint() needs all entries after the cut. The durable position is therefore read before the events, and
// again only after an event that has stopped further cuts or rounds.
void Journal::on_lane_changed() {
  if (abandoned_) return;
  const uint64_t durable = lane_.durable();
  const uint32_t events = lane_.take_events();
  if (events & JournalLane::kReleased) on_release_done(true);
  if (events & JournalLane::kReleaseFailed) on_release_done(false);
  if (events & JournalLane::kCut) begin_checkpoint();
  confirm_entries(events & (JournalLane::kCut | JournalLane::kRefused) ? lane_.durable() : durable);
  if (events & JournalLane::kRefused) take_entries_back();
  if (events & JournalLane::kGathered) flush();
  if (events & JournalLane::kClosed) life_ = Life::kClosed;
  if (life_ == Life::kDraining && entries_.empty()) schedule_run();
  if (!waiting_.empty() && !running_) schedule_run();
}

void Journal::confirm_entries(uint64_t durable) {
  confirmed_ = std::max(confirmed_, durable);
  if (entries_.empty() || entries_.front().lane_end > durable) return;
  checkpoint_.disk().note_client_sync(time_between(oldest_entry_.started_ns(), loop_.now_ns()), loop_.now_ns());
  oldest_entry_.end(loop_.now_ns());
  const auto first_open = std::ranges::upper_bound(entries_, durable, {}, &Entry::lane_end);
  for (const Entry& entry : std::span(entries_.begin(), first_open)) {
    if (entry.log == nullptr || !entry.log->access.may(Activity::kBookkeeping)) continue;
    entry.log->sync.note_durable_in_journal(entry.end);
    if (!entry.log->ListHook<JournalTag>::is_linked()) stop_waiting(*entry.log);
    directory_.queue.note_durable(*entry.log);
  }
  entries_.erase(entries_.begin(), first_open);
  if (entries_.empty()) {
    in_flight_.end();
    loop_.timers().cancel(gather_limit_);
  } else {
    directory_.watch->track(DiskQueue::kSyncs, oldest_entry_, loop_.now_ns());
    if (gather_limit_.active()) loop_.timers().start(gather_limit_, loop_.now_ns() + kMaxCommitGatherNs);
  }
  directory_.queue.report_durable();
}

// The batches are in their segments or tails, and no sync of those has failed, so a later entry or a sync makes them
// durable.
void Journal::take_entries_back() {
  for (const Entry& entry : entries_) {
    if (entry.log == nullptr) continue;
    JournalState& state = entry.log->sync.journal();
    state.staged = state.durable;  // No later entry may continue the refused ones.
    state.goal = std::max(state.goal, entry.end.offset);
    members_[state.member].release_end = 0;  // A round that has failed may be on the disk, after that release.
    wait_for_room(*entry.log);
  }
  entries_.clear();
  for (Member& member : members_) {
    if (member.release_end > confirmed_) member.release_end = 0;
  }
  forgotten_end_ = std::min(forgotten_end_, confirmed_);
  has_forgotten_ = has_unreleased_forgotten();
  oldest_entry_.drop();
  in_flight_.end();
  lane_.discard();
}

// The log is synced by itself and then releases its own entries, so it does not wait for the checkpoint of all logs.
bool Journal::may_change_below(Log::Parts& log, int64_t end_offset) {
  JournalState& state = log.sync.journal();
  // A log that this one has replaced may have entries for the same files.
  if (state.member < 0) return release_forgotten();
  Member& member = members_[state.member];
  const auto is_below = [end_offset](int64_t offset) { return offset >= 0 && offset < end_offset; };
  const bool has_entries = is_below(member.before_cut.offset) || is_below(member.after_cut.offset);
  // The producer snapshot of a roll has to outlive the segments before it.
  const bool has_roll = is_below(log.sync.unsynced_roll());
  if (!has_entries && !has_roll) return release_forgotten();
  if (log.state.failed() || member.release_end > confirmed_) return false;
  if (const int64_t needed = std::min(end_offset, state.staged.offset); has_roll || log.sync.end().offset < needed) {
    directory_.queue.want(log, needed);
    starts_syncs_ = true;
    schedule_run();
    return false;
  }
  if (member.release_end > 0 && member.release_offset >= state.staged.offset) {
    member.log = nullptr;
    state.member = -1;
    return release_forgotten();
  }
  if (member.release_end > 0 && member.release_offset >= end_offset) return release_forgotten();
  const Room room = publish_release(member, log, log.sync.end().offset);
  if (room == Room::kNow || room == Room::kAfterRound) return false;
  if (!checkpoint_.in_progress() || is_below(member.after_cut.offset)) want_checkpoint();
  // Unlike retention and compaction, a truncation and the switch of a move hold up the log's appends.
  if (log.access.delays_appends()) hurry();
  return false;
}

bool Journal::may_rebuild_forgotten() const {
  return std::ranges::any_of(members_, [this](const Member& each) {
    const bool released = each.release_end > 0 && each.release_end <= confirmed_;
    return each.log == nullptr && !released && (each.before_cut.offset == 0 || each.after_cut.offset == 0);
  });
}

bool Journal::keeps_entries(const Log::Parts& log) const {
  const int32_t member = log.sync.journal().member;
  return life_ == Life::kClosed && member >= 0 && members_[member].kept;
}

bool Journal::has_unreleased_forgotten() const {
  return std::ranges::any_of(members_, [](const Member& each) { return each.log == nullptr && each.release_end == 0; });
}

void Journal::hurry() {
  shared_->hurry();
  note_progress();
}

bool Journal::release_forgotten() {
  if (has_forgotten_ && !checkpoint_.in_progress()) want_checkpoint();
  if (has_forgotten_) hurry();
  return !has_forgotten_ && forgotten_end_ <= confirmed_;
}

void Journal::note_progress() {
  if (checkpoint_.waits_for_logs() && !running_ && !abandoned_) loop_.at_turn_end(run_);
}

void Journal::close() {
  if (life_ == Life::kOpen) life_ = Life::kDraining;
  flush();
}

void Journal::abandon() {
  abandoned_ = true;
  shared_->abandon(lane_);
  entries_.clear();
  waiting_.clear();
  in_flight_.end();
}

void Journal::want_checkpoint() {
  if (release_failed_ || abandoned_ || std::exchange(checkpoint_wanted_, true)) return;
  request(JournalLane::kCheckpoint);
}

// The shard may have published entries between the cut and this call. They stay live.
void Journal::begin_checkpoint() {
  CheckpointPace::Checkpoint work{.logs = members_.size(),
                                  .logs_on_disk = shared_->logs_on_disk(),
                                  .interval_ns = loop_.now_ns() - std::exchange(cut_ns_, loop_.now_ns()),
                                  .spreads = !std::exchange(checkpoint_wanted_, false)};
  cut_sequence_ = lane_.cut.sequence;
  for (Member& member : members_) {
    if (member.log == nullptr && member.lane_end > lane_.cut.position) continue;
    const Member::Start newer = std::exchange(member.after_cut, {});
    if (member.before_cut.offset < 0) member.before_cut = newer;
    if (member.log == nullptr) continue;
    member.cut_offset = member.log->sync.journal().staged.offset;
    work.bytes += member.log->segments.bytes_between(member.log->sync.end(), member.log->sync.journal().staged);
  }
  for (const Entry& entry : entries_) {
    if (entry.log == nullptr || entry.lane_end <= lane_.cut.position) continue;
    Member& member = members_[entry.log->sync.journal().member];
    if (member.after_cut.offset >= 0) continue;
    member.after_cut = {entry.start_offset, cut_sequence_};
    member.cut_offset = entry.start_offset;
  }
  schedule_run();
  checkpoint_.begin(work);
}

void Journal::report_synced() {
  lane_.kept.clear();
  for (Member& member : members_) {
    const Log::Parts* log = member.log;
    member.kept = member.before_cut.offset >= 0 && log != nullptr && log->sync.end().offset < member.cut_offset;
    if (!member.kept) continue;
    lane_.kept.push_back({journal_key(log->topic_id, directory_name_of(*log)), member.before_cut.sequence});
  }
  if (directory_.marks) directory_.marks->flush_in_background(loop_.io());
  request(JournalLane::kSynced);
}

void Journal::on_release_done(bool released) {
  checkpoint_.end();
  if (!released) {
    release_failed_ = true;
    if (!tick_.active()) start_tick();
    return;
  }
  size_t count = 0;
  for (Member member : members_) {
    if (!member.kept) member.before_cut = {};
    const bool stays = member.before_cut.offset >= 0 || member.after_cut.offset >= 0;
    if (member.log != nullptr) member.log->sync.journal().member = stays ? static_cast<int32_t>(count) : -1;
    if (stays) members_[count++] = member;
  }
  members_.resize(count);
  report_logs();
  has_forgotten_ = has_unreleased_forgotten();
  if (has_forgotten_) {
    flush();
    want_checkpoint();
  }
}

// An idle journal is emptied, frees its buffers, shrinks and erases its rounds, and then it has no timer.
void Journal::on_tick() {
  const uint64_t rounds = shared_->rounds();
  const bool quiet = std::exchange(rounds_at_tick_, rounds) == rounds && directory_.meter.waiting_bytes() == 0;
  const bool has_work =
      std::exchange(release_failed_, false) || std::ranges::any_of(members_, [](const Member& member) {
        if (member.log == nullptr || !member.kept || member.after_cut.offset >= 0) return true;
        return member.log->access.may(Activity::kBookkeeping) && !member.log->tail.stuck;
      });
  if (!has_work && idle()) {
    lane_.free_buffer();
    entries_.shrink_to_fit();
    members_.shrink_to_fit();
    trim();
    const bool awaits_tail = std::ranges::any_of(members_, [](const Member& each) { return each.log->tail.stuck; });
    if (awaits_tail || shared_->above_base_size()) start_tick();
    return;
  }
  // The checkpoint in progress leaves out what has come after its cut.
  const bool writes_tails = quiet && checkpoint_.in_progress();
  for (const Member& member : writes_tails ? members_ : std::span<Member>()) {
    if (member.log != nullptr) want_in_file(*member.log, INT64_MAX);
  }
  if (!checkpoint_.in_progress() && (quiet || loop_.now_ns() - cut_ns_ >= kMaxEntryAgeNs)) want_checkpoint();
  start_tick();
}

void Journal::trim() {
  request(JournalLane::kTrim);
  if (shared_->has_stale_rounds()) loop_.timers().start(erasure_due_, loop_.now_ns() + kErasurePollNs);
}

}  // namespace pelton::storage
