// BusyCommits makes the busy logs of one shard and log directory durable in one group commit after the other, while the
// disk's CommitChoice keeps them out of the journal (docs/design/group-commit.md).
//
// A commit that is overdue no longer keeps the next one from starting. The shard's DirectorySync owns the object.
#pragma once

#include <cstddef>
#include <cstdint>

#include "storage/log/write/sync_queue.h"

namespace pelton::storage {

class BusyCommits {
 public:
  explicit BusyCommits(DirectorySync& within) : within_(within) {}

  [[nodiscard]] bool has_waiting_logs() const { return !waiting_.empty(); }
  // The log must be in no other queue of syncs.
  void add(Log::Parts& log);
  // Reports a batch from a connection that has several requests in flight.
  void note_pipelined() { has_pipelined_ = true; }
  // Call it before the sync's log is notified.
  void on_sync_ended(const FileSync& sync);
  // Starts a commit at the end of the iteration, after its writes, if one is due.
  void consider();

 private:
  void start_if_due();
  bool gathers();

  DirectorySync& within_;
  SyncList waiting_;
  uint64_t number_ = 0;  // It identifies the latest commit.
  size_t syncs_ = 0;     // That has this many syncs in flight.
  uint64_t began_ns_ = 0;
  uint64_t took_ns_ = 0;

  bool has_pipelined_ = false;  // It covers the time since the commit before the latest one ended.
  bool may_gather_ = false;
  uint64_t window_bytes_ = 0;  // The producers had this much in flight when the latest commit began to end.
  uint64_t gather_until_ns_ = 0;

  TurnEnd start_ = TurnEnd::bind<&BusyCommits::start_if_due>(this, kPhaseAnswer);
  Timer due_ = Timer::bind<&BusyCommits::consider>(this);
};

}  // namespace pelton::storage
