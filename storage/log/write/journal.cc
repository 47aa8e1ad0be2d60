#include "storage/log/write/journal.h"

#include <algorithm>
#include <cstring>
#include <limits>
#include <string_view>
#include <utility>

#include "storage/journal/shared_journal.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/write/sync_batch.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

static_assert(Journal::kBulkBytes + kJournalBlock <= kMaxJournalEntryBytes);
// If a part of a request is stalled, the consumers of its other parts wait at most this long.
constexpr uint64_t kMaxCommitGatherNs = 50'000'000;
// More syncs at a time would fill the disk's queue ahead of the rounds, and take the slots of direct syncs.
constexpr size_t kMaxCheckpointSyncs = 3;
// Syncs that producers wait for queue behind the offered logs, so those are few enough for one shared sync.
constexpr size_t kOfferedLogs = 2048;
// Another shard can make the checkpoint urgent without a message.
constexpr uint64_t kCheckpointPollNs = 20'000'000;
// A round is overdue if it takes this many times as long as usual, or on a slow disk this much longer than two rounds.
constexpr uint64_t kOverdueRoundFactor = 8;
constexpr uint64_t kOverdueRoundNs = 5'000'000;
constexpr uint64_t kJournalTickNs = 1'000'000'000;
constexpr uint64_t kMaxEntryAgeNs = 30'000'000'000;
// The metadata log decides which topics exist and whether a journal is replayed, so it cannot depend on one.
constexpr std::string_view kUnjournaledLog = "__cluster_metadata-0";

std::string_view directory_name_of(const Log::Parts& log) {
  return std::string_view(*log.directory).substr(log.sync.directory()->path.size() + 1);
}

// Returns the end of what is durable or will be without a sync.
LogPosition covered_end(const Log::Parts& log) { return later_of(log.sync.end(), log.sync.journal().staged); }

}  // namespace

Journal::Journal(Loop& loop, UnsyncedFiles& unsynced, DirectorySync& directory, StorageCounters& counters,
                 std::shared_ptr<SharedJournal> shared, Shard* shard, std::shared_ptr<DiskScheduler> disk)
    : loop_(loop),
      directory_(directory),
      counters_(counters),
      shared_(std::move(shared)),
      lane_(shared_->attach({this, &loop, &unsynced, shard})),
      pace_(std::move(disk)) {}

Journal::~Journal() {
  loop_.timers().cancel(tick_);
  loop_.timers().cancel(gather_limit_);
}

bool Journal::busy() const { return shared_->busy(lane_); }

bool Journal::idle() const {
  if (life_ == Life::kDraining || life_ == Life::kClosing) return false;
  return !shared_->is_writer(lane_) && requests_ == 0 && entries_.empty() && phase_ == Phase::kNone &&
         !checkpoint_wanted_;
}

// Returns whether the last `bytes` of the log can be an entry of the next round.
bool Journal::accepts(Log::Parts& log, uint64_t bytes) {
  const std::string_view name = directory_name_of(log);
  if (life_ != Life::kOpen || abandoned_ || !log.access.may(Activity::kBookkeeping) || !log.config.synced())
    return false;
  if (log.topic_id.is_zero() || name == kUnjournaledLog || name.size() > std::numeric_limits<uint8_t>::max()) {
    return false;
  }
  // What piles up during a stall is no bulk data. Its direct syncs would cause the next stall.
  const JournalState& state = log.sync.journal();
  const LogPosition excused = later_of(later_of(log.sync.end(), state.durable), state.stalled);
  if (state.writes_bulk || bytes > kBulkBytes) return false;
  if (log.segments.bytes_between(excused, log.offsets.written_end()) > kBulkBytes) return false;
  const size_t room = shared_->room();
  if (room == 0) {
    request(JournalLane::kSpace);
    return false;
  }
  if (SyncQueue::has_new_files(log) || log.sync.end().offset < log.sync.journal().direct_until) return false;
  const LogPosition covered = covered_end(log);
  const LogPosition& written = log.offsets.written_end();
  if (covered.segment_base != written.segment_base || covered.position + bytes != written.position) {
    return false;
  }
  const size_t length = kJournalRoundHeader + lane_.queued() + journal_entry_header_size(name) + bytes;
  if (length <= room) return true;
  if (length <= kMaxJournalRoundBytes) request(JournalLane::kSpace);
  return false;
}

// Returns the place for the batches.
uint8_t* Journal::begin_entry(const Log::Parts& log, uint64_t bytes) {
  const JournalTarget target{log.topic_id, directory_name_of(log), log.offsets.written_end().segment_base,
                             static_cast<uint32_t>(log.offsets.written_end().position - bytes)};
  return encode_journal_entry_header(target, static_cast<uint32_t>(bytes), lane_.begin_entry());
}

void Journal::end_entry(Log::Parts& log, uint64_t bytes) {
  if (!tick_.active()) {
    cut_ns_ = loop_.now_ns();
    loop_.timers().start(tick_, loop_.now_ns() + kJournalTickNs);
  }
  if (log.sync.journal().member < 0) {
    log.sync.journal().member = static_cast<int32_t>(members_.size());
    members_.push_back({.log = &log});
  }
  Member& member = members_[log.sync.journal().member];
  const int64_t start_offset = covered_end(log).offset;
  if (member.after_cut.offset < 0) member.after_cut = {start_offset, cut_sequence_};
  member.lane_end = lane_.publish(journal_entry_header_size(directory_name_of(log)) + bytes);
  log.sync.journal().staged = log.offsets.written_end();
  if (entries_.empty()) directory_.congestion.track(oldest_entry_, loop_.io().now_ns());
  in_flight_.begin(pace_.disk());
  const uint64_t usual_ns = pace_.disk().typical_sync_ns();
  const uint64_t overdue_ns = std::min(kOverdueRoundFactor * usual_ns, (2 * usual_ns) + kOverdueRoundNs);
  if (loop_.now_ns() > oldest_entry_.started_ns + overdue_ns) {
    log.sync.journal().stalled = log.offsets.written_end();
  }
  entries_.push_back({&log, start_offset, log.offsets.written_end(), member.lane_end});
}

void Journal::add(Log::Parts& log, std::span<const iovec> batches, uint64_t bytes) {
  if (bytes == 0 || !accepts(log, bytes)) return;
  uint8_t* at = begin_entry(log, bytes);
  for (const iovec& piece : batches) at = static_cast<uint8_t*>(mempcpy(at, piece.iov_base, piece.iov_len));
  end_entry(log, bytes);
  if (log.offsets.written_end().offset > log.sync.journal().gathered_until) return flush();
  shared_->begin_gathering(lane_);
  if (!gather_limit_.active()) loop_.timers().start(gather_limit_, loop_.now_ns() + kMaxCommitGatherNs);
}

bool Journal::catch_up(Log::Parts& log) {
  const uint64_t bytes = log.segments.bytes_between(covered_end(log), log.offsets.written_end());
  if (bytes == 0 || !accepts(log, bytes) || !log.active().ready_for_append()) return false;
  const Result<FileFd> file = log.active().file();
  if (!file) return false;
  const MutableBytes into(begin_entry(log, bytes), bytes);
  if (std::cmp_not_equal(loop_.io().try_read(*file, into, log.offsets.written_end().position - bytes), bytes))
    return false;
  end_entry(log, bytes);
  flush();
  return true;
}

void Journal::forget(Log::Parts& log) {
  if (log.sync.journal().staged.offset > log.sync.journal().durable.offset) {
    for (Entry& entry : entries_) {
      if (entry.log == &log) entry.log = nullptr;
    }
  }
  if (log.sync.journal().member < 0) return;
  members_[log.sync.journal().member].log = nullptr;
  has_forgotten_ = true;
  // A reloaded log has the same key, and its segments may change soon.
  if (log.state.failed()) want_checkpoint();
  note_progress();
}

void Journal::request(JournalLane::Request request) {
  requests_ |= request;
  schedule_run();
}

void Journal::flush() { request(JournalLane::kFlush); }

void Journal::schedule_run() { loop_.at_turn_end(run_); }

// This runs at the end of an event loop iteration, after the segment writes, so that a round includes all of them.
void Journal::run() {
  if (abandoned_) return;
  running_ = true;
  on_lane_changed();
  if (phase_ == Phase::kSyncing && sync_members()) report_synced();
  if (life_ == Life::kDraining && entries_.empty()) {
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
  if (events & JournalLane::kRefused) sync_directly();
  if (events & JournalLane::kGathered) flush();
  if (events & JournalLane::kClosed) life_ = Life::kClosed;
  if (life_ == Life::kDraining && entries_.empty()) schedule_run();
}

void Journal::confirm_entries(uint64_t durable) {
  if (entries_.empty() || entries_.front().lane_end > durable) return;
  pace_.disk().note_client_sync(loop_.now_ns() - std::min(loop_.now_ns(), oldest_entry_.started_ns), loop_.now_ns());
  const auto first_open = std::ranges::upper_bound(entries_, durable, {}, &Entry::lane_end);
  for (const Entry& entry : std::span(entries_.begin(), first_open)) {
    if (entry.log == nullptr || !entry.log->access.may(Activity::kBookkeeping)) continue;
    entry.log->sync.note_durable_in_journal(entry.end);
    directory_.queue.note_durable(*entry.log);
  }
  entries_.erase(entries_.begin(), first_open);
  if (entries_.empty()) {
    oldest_entry_.unlink();
    in_flight_.end();
    loop_.timers().cancel(gather_limit_);
  } else {
    directory_.congestion.track(oldest_entry_, loop_.now_ns());
    if (gather_limit_.active()) loop_.timers().start(gather_limit_, loop_.now_ns() + kMaxCommitGatherNs);
  }
  directory_.queue.report_durable();
}

// The batches are in their segments, and no sync of those has failed, so a sync still makes them durable.
void Journal::sync_directly() {
  for (const Entry& entry : entries_) {
    if (entry.log == nullptr) continue;
    JournalState& state = entry.log->sync.journal();
    state.staged = state.durable;  // No later entry may continue the refused ones.
    directory_.queue.want(*entry.log, entry.end.offset);
  }
  entries_.clear();
  oldest_entry_.unlink();
  in_flight_.end();
  lane_.discard();
  directory_.queue.start();
}

bool Journal::may_change_below(const Log::Parts& log, int64_t end_offset) {
  if (log.sync.journal().member < 0) return true;
  const Member& member = members_[log.sync.journal().member];
  const auto is_below = [end_offset](const Start& start) { return start.offset >= 0 && start.offset < end_offset; };
  if (!is_below(member.before_cut) && !is_below(member.after_cut)) return true;
  if (log.state.failed()) return false;
  if (phase_ == Phase::kNone || is_below(member.after_cut)) want_checkpoint();
  // Unlike retention and compaction, a truncation and the switch of a move hold up the log's appends.
  if (log.access.delays_appends()) hurry();
  return false;
}

void Journal::hurry() {
  shared_->hurry();
  note_progress();
}

bool Journal::release_forgotten() {
  if (has_forgotten_ && phase_ == Phase::kNone) want_checkpoint();
  if (has_forgotten_) hurry();
  return !has_forgotten_;
}

void Journal::note_progress() {
  if (phase_ == Phase::kSyncing && !running_ && !abandoned_) loop_.at_turn_end(run_);
}

void Journal::close() {
  if (life_ == Life::kOpen) life_ = Life::kDraining;
  flush();
}

void Journal::abandon() {
  abandoned_ = true;
  shared_->abandon(lane_);
  entries_.clear();
  in_flight_.end();
}

void Journal::want_checkpoint() {
  if (release_failed_ || abandoned_ || std::exchange(checkpoint_wanted_, true)) return;
  request(JournalLane::kCheckpoint);
}

// The shard may have published entries between the cut and this call. They stay live.
void Journal::begin_checkpoint() {
  CheckpointPace::Checkpoint checkpoint{.logs = members_.size(),
                                        .interval_ns = loop_.now_ns() - std::exchange(cut_ns_, loop_.now_ns()),
                                        .spreads = !std::exchange(checkpoint_wanted_, false)};
  cut_sequence_ = lane_.cut.sequence;
  for (Member& member : members_) {
    if (member.log == nullptr && member.lane_end > lane_.cut.position) continue;
    const Start newer = std::exchange(member.after_cut, {});
    if (member.before_cut.offset < 0) member.before_cut = newer;
    if (member.log == nullptr) continue;
    member.cut_offset = member.log->sync.journal().staged.offset;
    checkpoint.bytes += member.log->segments.bytes_between(member.log->sync.end(), member.log->sync.journal().staged);
  }
  for (const Entry& entry : entries_) {
    if (entry.log == nullptr || entry.lane_end <= lane_.cut.position) continue;
    Member& member = members_[entry.log->sync.journal().member];
    if (member.after_cut.offset >= 0) continue;
    member.after_cut = {entry.start_offset, cut_sequence_};
    member.cut_offset = entry.start_offset;
  }
  schedule_run();
  phase_ = Phase::kSyncing;
  cut_members_ = members_.size();
  next_member_ = offered_until_ = 0;
  pace_.begin(checkpoint);
}

// Returns whether the member is synced up to the cut, or never will be.
bool Journal::is_settled(size_t index) const {
  const Log::Parts* log = members_[index].log;
  return log == nullptr || !log->access.may(Activity::kBookkeeping) ||
         log->sync.end().offset >= members_[index].cut_offset;
}

// Returns whether every member is settled.
bool Journal::sync_members() {
  const auto settled = [this](size_t index) { return is_settled(index); };
  do {
    if (std::erase_if(syncing_, settled) > 0) pace_.on_sync_ended(loop_.now_ns());
    // start() makes the journals of other directories run, so two waiting journals would keep each other busy.
    if (start_member_syncs()) directory_.queue.start();
  } while (std::ranges::any_of(syncing_, settled));
  return syncing_.empty() && next_member_ == cut_members_;
}

// Returns whether it has asked for a sync.
bool Journal::start_member_syncs() {
  const uint64_t now_ns = loop_.now_ns();
  const double urgency = life_ == Life::kOpen ? shared_->checkpoint_urgency() : 1;
  const bool paced = pace_.update(cut_members_ - next_member_ + syncing_.size(), urgency, now_ns);
  const size_t already_syncing = syncing_.size();
  for (; next_member_ < cut_members_ && syncing_.size() < (paced ? 1 : kMaxCheckpointSyncs); ++next_member_) {
    if (is_settled(next_member_)) continue;
    if (const uint64_t due_ns = paced ? pace_.next_sync_ns(now_ns) : now_ns; due_ns > now_ns) {
      loop_.timers().start(sync_due_, std::min(due_ns, now_ns + kCheckpointPollNs));
      break;
    }
    const bool offers = next_member_ >= offered_until_ && (!paced || pace_.needs_shared_sync());
    if (offers) offered_until_ = std::min(cut_members_, next_member_ + kOfferedLogs);
    for (size_t index = next_member_; offers && index < offered_until_; ++index) {
      if (!is_settled(index)) directory_.batch->offer(*members_[index].log);
    }
    pace_.on_sync_started(now_ns, /*measured=*/paced && !offers);
    directory_.queue.want(*members_[next_member_].log, members_[next_member_].cut_offset);
    syncing_.push_back(next_member_);
  }
  return syncing_.size() > already_syncing;
}

void Journal::report_synced() {
  pace_.update(0, 0, loop_.now_ns());
  lane_.kept.clear();
  for (Member& member : members_) {
    const Log::Parts* log = member.log;
    member.kept = member.before_cut.offset >= 0 && log != nullptr && log->sync.end().offset < member.cut_offset;
    if (!member.kept) continue;
    lane_.kept.push_back({journal_key(log->topic_id, directory_name_of(*log)), member.before_cut.sequence});
  }
  if (directory_.marks) directory_.marks->flush_in_background(loop_.io());
  phase_ = Phase::kReleasing;
  request(JournalLane::kSynced);
}

void Journal::on_release_done(bool released) {
  phase_ = Phase::kNone;
  if (!released) {
    release_failed_ = true;
    if (!tick_.active()) loop_.timers().start(tick_, loop_.now_ns() + kJournalTickNs);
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
  has_forgotten_ = std::ranges::any_of(members_, [](const Member& member) { return member.log == nullptr; });
  if (has_forgotten_) {
    flush();
    want_checkpoint();
  }
}

// An idle journal is emptied and frees its buffers, and then it has no timer.
void Journal::on_tick() {
  const uint64_t rounds = shared_->rounds();
  const bool quiet = std::exchange(rounds_at_tick_, rounds) == rounds;
  const bool has_work =
      std::exchange(release_failed_, false) || std::ranges::any_of(members_, [](const Member& member) {
        return member.log == nullptr || !member.kept || member.after_cut.offset >= 0;
      });
  if (!has_work && idle()) {
    lane_.free_buffer();
    request(JournalLane::kTrim);
    entries_.shrink_to_fit();
    members_.shrink_to_fit();
    return;
  }
  if (phase_ == Phase::kNone && (quiet || loop_.now_ns() - cut_ns_ >= kMaxEntryAgeNs)) want_checkpoint();
  loop_.timers().start(tick_, loop_.now_ns() + kJournalTickNs);
}

}  // namespace pelton::storage
