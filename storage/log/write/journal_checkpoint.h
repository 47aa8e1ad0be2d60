// JournalCheckpoint writes the tails of a journal's members and syncs their segments up to a cut, at the pace of the
// disk (docs/design/journal.md#checkpoints).
//
// The Journal of one shard owns it. That decides when a checkpoint begins, and releases the entries afterwards.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "reactor/core/loop.h"
#include "storage/log/write/checkpoint_pace.h"
#include "storage/log/write/journal_member.h"

namespace pelton::storage {

class SharedJournal;
struct DirectorySync;

class JournalCheckpoint {
 public:
  // `on_due` asks for a call of advance(). During a checkpoint, `members` may only grow.
  JournalCheckpoint(Loop& loop, DirectorySync& directory, SharedJournal& shared,
                    const std::vector<JournalMember>& members, std::shared_ptr<DiskScheduler> disk,
                    std::function<void()> on_due);

  [[nodiscard]] DiskScheduler& disk() const { return pace_.disk(); }
  // This holds from begin() until end().
  [[nodiscard]] bool in_progress() const { return phase_ != Phase::kNone; }
  [[nodiscard]] bool waits_for_logs() const { return phase_ == Phase::kWriting || phase_ == Phase::kSyncing; }

  // Covers the present members, up to their `cut_offset`.
  void begin(const CheckpointPace::Checkpoint& work);
  // Starts the writes and syncs that are due, or all of them if the journal `closes`. Returns true once, when every
  // member has been synced or cannot be.
  bool advance(bool closes);
  // The release has ended, or has failed.
  void end() { phase_ = Phase::kNone; }

 private:
  enum class Phase : uint8_t { kNone, kWriting, kSyncing, kReleasing };

  void begin_phase(Phase phase);
  [[nodiscard]] bool is_quiet(bool closes) const;
  [[nodiscard]] bool is_settled(size_t index) const;
  bool sync_members(bool closes);
  bool start_member_syncs(bool closes);
  void on_sync_due() { on_due_(); }

  Loop& loop_;
  DirectorySync& directory_;
  SharedJournal& shared_;
  const std::vector<JournalMember>& members_;
  std::function<void()> on_due_;

  Phase phase_ = Phase::kNone;
  size_t cut_members_ = 0;  // The checkpoint covers this many members, from the first on.
  size_t next_member_ = 0;
  std::vector<size_t> syncing_;  // These members have the write or the sync of the checkpoint in flight.
  CheckpointPace::Checkpoint work_;
  CheckpointPace pace_;
  Timer sync_due_ = Timer::bind<&JournalCheckpoint::on_sync_due>(this);
};

}  // namespace pelton::storage
