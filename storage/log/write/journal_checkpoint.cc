#include "storage/log/write/journal_checkpoint.h"

#include <algorithm>
#include <utility>

#include "storage/journal/shared_journal.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/write/group_writeback.h"
#include "storage/log/write/log_tail.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

constexpr double kMaxUrgencyForTails = 0.5;
// A disk counts as quiet this long after a client's last sync, unless one is waiting.
constexpr uint64_t kQuietDiskNs = 1'000'000'000;
// A paced checkpoint looks this often whether it has become urgent.
constexpr uint64_t kCheckpointPollNs = 20'000'000;

}  // namespace

JournalCheckpoint::JournalCheckpoint(Loop& loop, DirectorySync& directory, SharedJournal& shared,
                                     const std::vector<JournalMember>& members, std::shared_ptr<DiskScheduler> disk,
                                     std::function<void()> on_due)
    : loop_(loop),
      directory_(directory),
      shared_(shared),
      members_(members),
      on_due_(std::move(on_due)),
      pace_(std::move(disk)) {}

void JournalCheckpoint::begin(const CheckpointPace::Checkpoint& work) {
  work_ = work;
  cut_members_ = members_.size();
  begin_phase(Phase::kWriting);
}

void JournalCheckpoint::begin_phase(Phase phase) {
  phase_ = phase;
  next_member_ = 0;
  syncing_.clear();
  pace_.begin(work_, /*writes_tails=*/phase == Phase::kWriting, loop_.now_ns());
}

// All tails are written before the first sync, so one commit of the file system serves them all. Their writeback has no
// bound but their pace. Without one, each sync therefore writes its own tail.
bool JournalCheckpoint::advance(bool closes) {
  if (phase_ == Phase::kWriting) {
    const bool spreads = shared_.checkpoint_urgency() < kMaxUrgencyForTails && pace_.is_paced(loop_.now_ns());
    if ((spreads || is_quiet(closes)) && !sync_members(closes)) return false;
    work_.spreads = work_.spreads && pace_.started() < work_.logs / 2 + 1;
    begin_phase(Phase::kSyncing);
  }
  if (phase_ != Phase::kSyncing || !sync_members(closes)) return false;
  pace_.update(0, 0, loop_.now_ns());
  phase_ = Phase::kReleasing;
  return true;
}

bool JournalCheckpoint::is_quiet(bool closes) const {
  return closes ||
         (directory_.meter.waiting_bytes() == 0 && loop_.now_ns() >= disk().last_client_sync_ns() + kQuietDiskNs);
}

// Returns whether the member has done its part of the phase up to the cut, or cannot do it.
bool JournalCheckpoint::is_settled(size_t index) const {
  const Log::Parts* log = members_[index].log;
  if (log == nullptr || !log->access.may(Activity::kBookkeeping)) return true;
  const int64_t cut_offset = members_[index].cut_offset;
  if (log->offsets.file_end().offset < cut_offset && log->has_tail()) return log->tail.stuck;
  return phase_ == Phase::kWriting || log->sync.end().offset >= cut_offset;
}

// Returns whether every member is settled.
bool JournalCheckpoint::sync_members(bool closes) {
  const auto settled = [this](size_t index) { return is_settled(index); };
  do {
    if (std::erase_if(syncing_, settled) > 0) pace_.on_sync_ended(loop_.now_ns());
    // start() makes the journals of other directories run, so two waiting journals would keep each other busy.
    if (start_member_syncs(closes)) directory_.queue.start();
  } while (std::ranges::any_of(syncing_, settled));
  return syncing_.empty() && next_member_ == cut_members_;
}

// Returns whether it has asked for a sync.
bool JournalCheckpoint::start_member_syncs(bool closes) {
  const uint64_t now_ns = loop_.now_ns();
  const double urgency = closes ? 1 : shared_.checkpoint_urgency();
  const bool paced = pace_.update(cut_members_ - next_member_ + syncing_.size(), urgency, now_ns);
  const bool quiet = is_quiet(closes);
  const bool writes = phase_ == Phase::kWriting;
  // Large groups fill the disk's queue ahead of the rounds.
  const bool in_large_groups =
      quiet && !writes && (!paced || pace_.would_be_late()) && (closes || GroupWriteback::takes_bursts(disk()));
  // The sync of a client that returns has to wait behind those that are queued.
  const size_t queued = closes ? GroupWriteback::kMaxQueuedLogs : 2 * GroupWriteback::kMaxLogs;
  const size_t most = in_large_groups ? queued : pace_.max_syncs();
  const bool waits = paced && !(writes && quiet) && !in_large_groups;
  const size_t already_syncing = syncing_.size();
  for (; next_member_ < cut_members_ && syncing_.size() < most; ++next_member_) {
    if (is_settled(next_member_)) continue;
    if (const uint64_t due_ns = waits ? pace_.next_sync_ns(now_ns, !syncing_.empty()) : now_ns; due_ns > now_ns) {
      loop_.timers().start(sync_due_, std::min(due_ns, now_ns + kCheckpointPollNs));
      break;
    }
    pace_.on_sync_started(now_ns, /*measured=*/waits && !writes && syncing_.empty());
    const JournalMember& member = members_[next_member_];
    writes ? want_in_file(*member.log, member.cut_offset, /*awaited=*/quiet)
           : directory_.queue.want(*member.log, member.cut_offset);
    syncing_.push_back(next_member_);
  }
  return syncing_.size() > already_syncing;
}

}  // namespace pelton::storage
