// CommitProbe finds out what the commits of one partition wait for: the leader's disk, or a follower.
//
// It times one offset at a time, until the leader has stored it and then until it is committed. Its cost therefore does
// not depend on the number of waiters, and it needs no timer. It belongs to the partition's shard.
//
// The probe is needed because the partition's state no longer shows who was late when a commit ends, and the last
// replica to report is often not the slow one. It serves Produce requests and coordinators alike.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/core/common/waits.h"

namespace pelton::broker {

class IsrState;

// Each `isr` is null on a single node.
class CommitProbe {
 public:
  [[nodiscard]] bool active() const { return offset_ >= 0; }
  // Returns whether on_stored() is due, if the leader has stored the records below `end`.
  [[nodiscard]] bool is_stored_by(int64_t end) const { return active() && !stored_ns_ && offset_ <= end; }
  [[nodiscard]] bool is_committed_by(int64_t high_watermark) const { return active() && offset_ <= high_watermark; }

  // Starts to time the commit of the records below `offset`, and gives up the previous offset.
  void start(int64_t offset, const IsrState* isr, uint64_t now_ns);
  void on_stored(uint64_t now_ns) { stored_ns_ = now_ns; }
  void on_committed(const IsrState* isr, uint64_t now_ns);

  // Returns what has delayed commits most since this time, if that explains a good part of it. The result names no
  // partition.
  [[nodiscard]] std::optional<Wait> delay_since(uint64_t since_ns, const IsrState* isr, uint64_t now_ns) const;

 private:
  struct Delay {
    WaitCause cause = WaitCause::kDisk;
    int32_t follower = -1;
    uint64_t duration_ns = 0;
    uint64_t ended_ns = 0;
  };

  [[nodiscard]] Delay current_delay(const IsrState* isr, uint64_t now_ns) const;
  [[nodiscard]] int32_t slowest_follower(const IsrState& isr) const;

  int64_t offset_ = -1;
  uint64_t began_ns_ = 0;
  std::optional<uint64_t> stored_ns_;
  uint64_t members_ = 0;  // It has a bit for each of the first 64 followers that was in the ISR at the start.
  Delay recent_;
};

}  // namespace pelton::broker
