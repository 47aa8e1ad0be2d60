#include "storage/log/journal.h"

#include <algorithm>
#include <cstring>
#include <limits>
#include <string_view>
#include <utility>

#include "storage/log/log_parts.h"
#include "storage/log/sync_batch.h"

namespace pelton::storage {
namespace {

constexpr size_t kMaxRoundBytes = size_t{1} << 20;
// More syncs at a time would fill the disk's queue ahead of the rounds, and take the slots of direct syncs.
constexpr size_t kMaxCheckpointSyncs = 3;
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
                 JournalOptions options)
    : loop_(loop), directory_(directory), counters_(counters), ring_(loop, unsynced, directory.path, options, *this) {}

Journal::~Journal() { loop_.timers().cancel(tick_); }

bool Journal::idle() const {
  return !busy() && staging_.entries.empty() && phase_ == Phase::kNone && !checkpoint_wanted_;
}

// Returns whether the last `bytes` of the log can be an entry of the next round.
bool Journal::accepts(Log::Parts& log, uint64_t bytes) {
  const std::string_view name = directory_name_of(log);
  if (closing_ || abandoned_ || !log.state.running() || !log.config.synced()) return false;
  if (log.topic_id.is_zero() || name == kUnjournaledLog || name.size() > std::numeric_limits<uint8_t>::max()) {
    return false;
  }
  const LogPosition durable = later_of(log.sync.end(), log.sync.journal().durable);
  if (log.sync.journal().writes_bulk || log.segments.bytes_between(durable, log.offsets.written_end()) > kBulkBytes)
    return false;
  if (!ring_.writable()) {
    ring_.create();
    return false;
  }
  if (SyncQueue::has_new_files(log) || log.sync.end().offset < log.sync.journal().direct_until) return false;
  const LogPosition covered = covered_end(log);
  const LogPosition& written = log.offsets.written_end();
  if (covered.segment_base != written.segment_base || covered.position + bytes != written.position) {
    return false;
  }
  const size_t length = staging_.length + journal_entry_header_size(name) + bytes;
  if (length > kMaxRoundBytes) return false;
  if (ring_.has_room(length)) return true;
  if (phase_ == Phase::kNone && ring_.has_rounds_since_cut()) want_checkpoint();
  return false;
}

// Returns the place for the batches.
uint8_t* Journal::begin_entry(const Log::Parts& log, uint64_t bytes) {
  if (!staging_.blocks)
    staging_.blocks = std::make_unique_for_overwrite<JournalBlock[]>(kMaxRoundBytes / kJournalBlock);
  const JournalTarget target{log.topic_id, directory_name_of(log), log.offsets.written_end().segment_base,
                             static_cast<uint32_t>(log.offsets.written_end().position - bytes)};
  return encode_journal_entry_header(target, static_cast<uint32_t>(bytes), staging_.bytes() + staging_.length);
}

void Journal::end_entry(Log::Parts& log, const uint8_t* end) {
  if (!tick_.active()) {
    cut_ns_ = loop_.now_ns();
    loop_.timers().start(tick_, loop_.now_ns() + kJournalTickNs);
  }
  if (log.sync.journal().member < 0) {
    log.sync.journal().member = static_cast<int32_t>(members_.size());
    members_.push_back({.log = &log});
  }
  Start& start = members_[log.sync.journal().member].after_cut;
  if (start.offset < 0) start = {covered_end(log).offset, ring_.next_sequence()};
  log.sync.journal().staged = log.offsets.written_end();
  staging_.length = end - staging_.bytes();
  staging_.entries.push_back({&log, log.offsets.written_end()});
  loop_.at_turn_end(run_);
}

void Journal::add(Log::Parts& log, std::span<const iovec> batches, uint64_t bytes) {
  if (bytes == 0 || !accepts(log, bytes)) return;
  uint8_t* at = begin_entry(log, bytes);
  for (const iovec& piece : batches) at = static_cast<uint8_t*>(mempcpy(at, piece.iov_base, piece.iov_len));
  end_entry(log, at);
}

bool Journal::catch_up(Log::Parts& log) {
  const uint64_t bytes = log.segments.bytes_between(covered_end(log), log.offsets.written_end());
  if (bytes == 0 || !accepts(log, bytes) || !log.active().ready_for_append()) return false;
  const Result<FileFd> file = log.active().file();
  if (!file) return false;
  const MutableBytes into(begin_entry(log, bytes), bytes);
  if (std::cmp_not_equal(loop_.io().try_read(*file, into, log.offsets.written_end().position - bytes), bytes))
    return false;
  end_entry(log, into.data() + bytes);
  return true;
}

void Journal::forget(Log::Parts& log) {
  // A direct sync and a checkpoint can overtake a round, so the rounds may name a log that is no longer a member.
  if (log.sync.journal().staged.offset > log.sync.journal().durable.offset) {
    for (Round* round : {&staging_, &writing_}) {
      for (Round::Entry& entry : round->entries) {
        if (entry.log == &log) entry.log = nullptr;
      }
    }
  }
  if (log.sync.journal().member < 0) return;
  members_[log.sync.journal().member].log = nullptr;
  has_forgotten_ = true;
  // A reloaded log has the same key, and its segments may change soon.
  if (log.state.failed()) want_checkpoint();
  note_progress();
}

// This runs at the end of an event loop iteration, after the segment writes, so that a round includes all of them.
void Journal::run() {
  if (abandoned_) return;
  running_ = true;
  if (ring_.broken()) sync_directly(staging_);
  if (!staging_.entries.empty() && writing_.entries.empty()) write_round();
  // Members are assigned to a side of the cut when they are staged, so nothing may be staged at the cut.
  const bool due = checkpoint_wanted_ || (ring_.writable() && ring_.checkpoint_due() && !release_failed_);
  if (due && phase_ == Phase::kNone && staging_.entries.empty()) begin_checkpoint();
  if (phase_ == Phase::kSyncing && sync_members()) release_entries();
  running_ = false;
}

void Journal::write_round() {
  std::swap(staging_, writing_);
  ++counters_.journal_writes;
  counters_.journal_bytes += padded_round_size(writing_.length);
  directory_.congestion.track(round_write_, loop_.now_ns());
  ring_.write_round(writing_.bytes(), writing_.length);
}

// An observer may destroy any log, which clears its entries in the round.
void Journal::on_round_done(bool durable) {
  round_write_.unlink();
  if (abandoned_) return;
  loop_.at_turn_end(run_);
  if (!durable) {
    sync_directly(staging_);
    sync_directly(writing_);
    want_checkpoint();
    return;
  }
  for (Round::Entry& entry : writing_.entries) {
    Log::Parts* log = std::exchange(entry.log, nullptr);
    if (log == nullptr || !log->state.running()) continue;
    log->sync.journal().durable = entry.end;
    log->observer.on_synced();
  }
  writing_.entries.clear();
  writing_.length = kJournalRoundHeader;
}

// The batches are in their segments, and no sync of those has failed, so a sync still makes them durable.
void Journal::sync_directly(Round& round) {
  for (const Round::Entry& entry : round.entries) {
    if (entry.log != nullptr) directory_.queue.want(*entry.log, entry.end.offset);
  }
  round.entries.clear();
  round.length = kJournalRoundHeader;
  directory_.queue.start();
}

bool Journal::may_change_below(const Log::Parts& log, int64_t end_offset) {
  if (log.sync.journal().member < 0) return true;
  const Member& member = members_[log.sync.journal().member];
  const auto is_below = [end_offset](const Start& start) { return start.offset >= 0 && start.offset < end_offset; };
  if (!is_below(member.before_cut) && !is_below(member.after_cut)) return true;
  if (!log.state.failed() && (phase_ == Phase::kNone || is_below(member.after_cut))) want_checkpoint();
  return false;
}

bool Journal::release_forgotten() {
  if (has_forgotten_ && phase_ == Phase::kNone) want_checkpoint();
  return !has_forgotten_;
}

void Journal::note_progress() {
  if (phase_ == Phase::kSyncing && !running_ && !abandoned_) loop_.at_turn_end(run_);
}

void Journal::close() {
  closing_ = true;
  release_failed_ = false;
  ring_.stop_growing();
  want_checkpoint();
}

void Journal::abandon() {
  abandoned_ = true;
  ring_.stop_growing();
  staging_.entries.clear();
  writing_.entries.clear();
}

void Journal::want_checkpoint() {
  if (!ring_.exists() || release_failed_ || abandoned_) return;
  checkpoint_wanted_ = true;
  loop_.at_turn_end(run_);
}

void Journal::begin_checkpoint() {
  checkpoint_wanted_ = false;
  if (!ring_.exists()) return;
  ring_.cut();
  cut_ns_ = loop_.now_ns();
  for (Member& member : members_) {
    const Start newer = std::exchange(member.after_cut, {});
    if (member.before_cut.offset < 0) member.before_cut = newer;
    if (member.log == nullptr) continue;
    member.cut_offset = member.log->sync.journal().staged.offset;
  }
  phase_ = Phase::kSyncing;
  cut_members_ = members_.size();
  next_member_ = 0;
}

// Returns whether every member is synced up to the cut, or never will be.
bool Journal::sync_members() {
  const auto is_settled = [this](size_t index) {
    const Log::Parts* log = members_[index].log;
    return log == nullptr || !log->state.running() || log->sync.end().offset >= members_[index].cut_offset;
  };
  // Syncs that producers wait for queue behind the offered logs, so those are few enough for one shared sync.
  static constexpr size_t kOfferedLogs = 2048;
  const auto offer_next = [&] {
    for (size_t index = next_member_; index < std::min(cut_members_, next_member_ + kOfferedLogs); ++index) {
      if (!is_settled(index)) directory_.batch->offer(*members_[index].log);
    }
  };
  do {
    std::erase_if(syncing_, is_settled);
    const size_t already_syncing = syncing_.size();
    for (; next_member_ < cut_members_ && syncing_.size() < kMaxCheckpointSyncs; ++next_member_) {
      if (next_member_ % kOfferedLogs == 0) offer_next();
      if (is_settled(next_member_)) continue;
      directory_.queue.want(*members_[next_member_].log, members_[next_member_].cut_offset);
      syncing_.push_back(next_member_);
    }
    // start() makes the journals of other directories run, so two waiting journals would keep each other busy.
    if (syncing_.size() > already_syncing) directory_.queue.start();
  } while (std::ranges::any_of(syncing_, is_settled));
  return syncing_.empty();
}

void Journal::release_entries() {
  // Staged entries belong to the next checkpoint, and the file cannot be removed under a write.
  const bool retires = closing_ || ring_.broken();
  if (retires && ring_.busy()) return;
  std::vector<KeptLog> kept;
  bool has_later_entries = false;
  for (Member& member : members_) {
    const Log::Parts* log = member.log;
    member.kept = member.before_cut.offset >= 0 && log != nullptr && log->sync.end().offset < member.cut_offset;
    if (member.kept) kept.push_back({journal_key(log->topic_id, directory_name_of(*log)), member.before_cut.sequence});
    has_later_entries = has_later_entries || member.after_cut.offset >= 0;
  }
  if (directory_.marks) directory_.marks->flush_in_background(loop_.io());
  phase_ = Phase::kReleasing;
  if (retires && has_later_entries) {
    phase_ = Phase::kNone;
    want_checkpoint();
  } else if (retires && kept.empty()) {
    ring_.remove();
  } else {
    ring_.release(std::move(kept));
  }
}

void Journal::on_release_done(bool released) {
  phase_ = Phase::kNone;
  if (abandoned_) return;
  loop_.at_turn_end(run_);
  if (!released) {
    release_failed_ = true;
    checkpoint_wanted_ = false;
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
}

void Journal::on_ring_changed() {
  if (closing_ && phase_ == Phase::kNone) want_checkpoint();
  note_progress();
}

// An idle journal is emptied and frees its buffers, and then it has no timer.
void Journal::on_tick() {
  const bool quiet = std::exchange(sequence_at_tick_, ring_.next_sequence()) == ring_.next_sequence();
  const bool has_work =
      std::exchange(release_failed_, false) || std::ranges::any_of(members_, [](const Member& member) {
        return member.log == nullptr || !member.kept || member.after_cut.offset >= 0;
      });
  if (!has_work && idle()) {
    staging_ = {};
    writing_ = {};
    members_.shrink_to_fit();
    return;
  }
  if (phase_ == Phase::kNone && (quiet || loop_.now_ns() - cut_ns_ >= kMaxEntryAgeNs)) want_checkpoint();
  loop_.timers().start(tick_, loop_.now_ns() + kJournalTickNs);
}

}  // namespace pelton::storage
