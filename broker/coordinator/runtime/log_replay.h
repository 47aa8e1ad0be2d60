// LogReplay: feeds a coordinator's log to its state machine, slice by slice.
//
// What cannot be read (a damaged batch, a record that a client put there) is passed over and counted: one record must
// not take the coordinator from all groups of its partition. Only a disk that does not give its bytes ends the load.
//
// Owner shard: the coordinator partition's. One object for one load.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/coordinator/runtime/coordinator_log.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "proto/records/batch.h"

namespace pelton::broker::coordinator {

class LogReplay final : public BatchVisitor {
 public:
  LogReplay(CoordinatorLog& log, StateMachine& machine)
      : log_(log), machine_(machine), next_(log.start_offset()) {}

  enum class Step { kMore, kEnd, kFailed };
  // Replays the slice that was read before, or else reads and replays one of `max_bytes` (at least a batch). If `work`
  // must yield, the rest of the slice stays for the next call.
  Step step(size_t max_bytes, WorkStep* work = nullptr);
  // Returns true if the next step does not read the log.
  bool has_slice() const { return records_ || next_batch_ < batch_ends_.size(); }
  // After kFailed: why, for the log.
  const std::string& failure() const { return failure_; }
  // Records, and whole batches, that were passed over, and what was wrong with the first.
  int64_t next_offset() const { return next_; }
  uint64_t passed_over() const { return passed_over_; }
  const std::string& first_passed_over() const { return first_passed_over_; }

 private:
  bool visit(Bytes batch) override;
  void read_slice(size_t max_bytes);
  // These two return the number of bytes that they have processed.
  size_t open_batch();
  size_t replay_record();
  void close_batch();
  void replay_control(const proto::BatchView& batch);
  void pass_over(int64_t offset, std::string_view why);

  CoordinatorLog& log_;
  StateMachine& machine_;
  int64_t next_;
  int64_t slice_offset_ = 0;
  size_t max_slice_bytes_ = 0;
  Status read_status_;
  std::vector<uint8_t> slice_;
  std::vector<size_t> batch_ends_;  // These are positions in slice_. The header of a damaged batch cannot be trusted.
  size_t next_batch_ = 0;
  // These two are set while the records of a batch are being replayed.
  std::optional<proto::BatchView> batch_;
  std::optional<proto::RecordIterator> records_;
  std::vector<uint8_t> plain_;  // records of a compressed batch
  std::string failure_;
  uint64_t passed_over_ = 0;
  std::string first_passed_over_;
};

}  // namespace pelton::broker::coordinator
