// LogReplay: feeds a coordinator's log to its state machine, slice by slice.
//
// What cannot be read (a damaged batch, a record that a client put there) is passed over and counted: one record must
// not take the coordinator from all groups of its partition. Only a disk that does not give its bytes ends the load.
//
// Owner shard: the coordinator partition's. One object for one load.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/coordinator/runtime/coordinator_log.h"
#include "broker/coordinator/runtime/state_machine.h"

namespace pelton::broker::coordinator {

class LogReplay final : public BatchVisitor {
 public:
  LogReplay(CoordinatorLog& log, StateMachine& machine)
      : log_(log), machine_(machine), next_(log.start_offset()) {}

  enum class Step { kMore, kEnd, kFailed };
  // Replays batches until `budget` bytes of them were read, and takes them off it.
  Step step(size_t& budget);
  // After kFailed: why, for the log.
  const std::string& failure() const { return failure_; }
  // Records, and whole batches, that were passed over, and what was wrong with the first.
  int64_t next_offset() const { return next_; }
  uint64_t passed_over() const { return passed_over_; }
  const std::string& first_passed_over() const { return first_passed_over_; }

 private:
  bool visit(Bytes batch) override;
  void replay_batch(Bytes batch);
  void replay_records(const proto::BatchView& batch);
  void replay_control(const proto::BatchView& batch);
  void pass_over(int64_t offset, std::string_view why);

  CoordinatorLog& log_;
  StateMachine& machine_;
  int64_t next_;
  size_t budget_ = 0;
  std::vector<uint8_t> plain_;  // records of a compressed batch
  std::string failure_;
  uint64_t passed_over_ = 0;
  std::string first_passed_over_;
};

}  // namespace pelton::broker::coordinator
