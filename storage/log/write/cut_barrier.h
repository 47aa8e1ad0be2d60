// CutBarrier lets the truncations of one shard in one log directory share their syncs.
//
// A truncation alternates between a job that changes its files and a wait at the barrier. A round starts when no such
// job is left, or 100 ms after a truncation began to wait. It saves the checkpoints and the durable marks once for all
// its members, and offers their paths to SharedSync. A member syncs the remaining paths in its next job.
//
// One shard owns the object. A member may be destroyed at any time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/loop.h"
#include "storage/file/directory_work.h"
#include "storage/log/core/log_home.h"

namespace pelton::storage {

struct DirectorySync;

class CutBarrier {
 public:
  class Member : public ListHook<> {
   public:
    virtual ~Member() = default;
    // `claims` is the result for the checkpoints and the marks, if the member has asked for them.
    virtual void on_round_done(Status claims, std::vector<SyncPath> unsynced) = 0;

   private:
    friend class CutBarrier;
    size_t index_ = 0;
    bool lowered_claims_ = false;
  };

  CutBarrier(Loop& loop, DirectoryWork& jobs, LogHome& home, DirectorySync& within);
  ~CutBarrier();
  CutBarrier(const CutBarrier&) = delete;
  CutBarrier& operator=(const CutBarrier&) = delete;

  // The member has started a job. When that ends, it unlinks itself, takes its next step and calls start_if_complete().
  void expect(Member& member) { working_.push_back(member); }
  void wait(Member& member, std::vector<SyncPath> paths, bool lowered_claims);
  void start_if_complete();
  // Completes a round on the calling thread, for a shutdown.
  void finish_round();
  [[nodiscard]] bool idle() const { return !running_ && working_.empty() && waiting_.empty(); }

 private:
  struct Round {
    std::vector<std::vector<SyncPath>> lists;  // There is one for each member.
    bool lowered_claims = false;
    Status marks;
    std::optional<uint64_t> shared_sync_ns;
  };

  void start();
  void on_done(Round& round, Status claims);

  Loop& loop_;
  DirectoryWork& jobs_;
  LogHome& home_;
  DirectorySync& within_;
  std::string queue_name_;
  IntrusiveList<Member> working_;
  IntrusiveList<Member> waiting_;
  IntrusiveList<Member> in_round_;
  Round next_;
  bool running_ = false;
  Timer timer_ = Timer::bind<&CutBarrier::start>(this);
};

}  // namespace pelton::storage
