// HoleRepair closes a range of a leader's offsets that is neither local nor in __remote_log_metadata.
//
// It first imports what the store has. If the operator accepts the loss of the rest, by a command or a file, it
// records that as a segment of size 0, which has no objects and which readers skip. It must live until it is idle().
#pragma once

#include <cstdint>
#include <string>

#include "broker/replica/tiering/manifest_import.h"

namespace pelton::broker {

class HoleRepair {
 public:
  explicit HoleRepair(TieringTarget& target) : target_(target), import_(target) {}

  // Returns whether it has started an attempt. Searches of the store that find nothing back off.
  bool start(Partition& leader, storage::OffsetRange hole);
  [[nodiscard]] bool idle() const { return !running_; }

 private:
  void on_imported(bool complete);
  void find_open_transactions();
  void look_for_acceptance(bool searched);
  void conclude(bool accepted);
  void end();

  TieringTarget& target_;
  ManifestImport import_;
  storage::RemoteSegment gap_;
  std::string directory_;
  std::string transactions_;  // It describes those that were open at the gap's start, and may be empty.
  int32_t leader_epoch_ = -1;
  uint64_t next_search_ns_ = 0;
  int searches_ = 0;
  bool running_ = false;
};

}  // namespace pelton::broker
