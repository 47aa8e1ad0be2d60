// DiskTrouble: the spells of a run in which its disk does not do what it is asked: reads, writes or syncs that
// fail with EIO, or a disk that is full and gets space again.
//
// Owner: the run. Which kinds it has is drawn once, when a spell comes and what it is, again and again.
#pragma once

#include <cstdint>
#include <vector>

#include "proto/messages/error_code.h"
#include "tests/sim/expected_errors.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/world/world.h"

namespace pelton::sim {

class DiskTrouble final : public ExpectedErrors {
 public:
  DiskTrouble(World& world, SimDisk& disk);

  // What a client may be told now: storage errors. A full disk passes, and what came of it, within seconds; after
  // EIO, or a start that had no space, a broker may refuse until it is started again.
  bool shows() const override { return lasting_ || bad_start_ || world_.now_ns() < shows_until_ns_; }
  // Whether a request for a partition may be answered so now. A disk in trouble may not have taken a partition that
  // its topic has.
  bool explains(proto::ErrorCode error) const override;
  // A broker that shuts down ends waiting requests with NOT_LEADER_OR_FOLLOWER. Call while it does.
  void note_shutdown() { not_leader_until_ns_ = world_.now_ns() + kSecond; }
  // The broker started; `badly`: it was refused space, so that some of its logs may be offline.
  void started(bool badly) { bad_start_ = badly; }
  bool bad_start() const { return bad_start_; }
  // Until then the disk has nothing more to hide, once it is well.
  static constexpr uint64_t kAftermathNs = 5 * kSecond;
  // Whether there is any in this run.
  bool possible() const { return !kinds_.empty(); }
  // Slow syncs.
  bool stalls() const override { return stalls_; }

  // Begins and ends spells as time goes by.
  void look();
  // A spell for what is about to be done, as drawn.
  void maybe_begin();
  // For good: the disk is well from now on, and the broker is started again if it has to be.
  void end_all();

 private:
  enum class Kind { kSync, kRead, kWrite, kFull };

  void begin();
  void end();

  World& world_;
  SimDisk& disk_;
  std::vector<Kind> kinds_;
  bool lasting_ = false;
  bool stalls_ = false;
  bool bad_start_ = false;
  bool in_spell_ = false;
  uint64_t next_ns_ = 0;  // change of this
  uint64_t shows_until_ns_ = 0;
  uint64_t not_leader_until_ns_ = 0;
};

}  // namespace pelton::sim
