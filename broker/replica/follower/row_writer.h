// RowWriter appends a leader's batches to one log, and keeps their responses until they are written.
//
// It must not be destroyed while is_busy() is true. A failed write drops the batches behind it too.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>

#include "broker/replica/follower/fetch_memory.h"
#include "storage/log/read/cold_read.h"

namespace pelton::broker {

class FollowedPartition;
class FollowerShard;

struct LeaderRow {
  Bytes records;  // They lie in `response`.
  int64_t high_watermark = -1;
  int64_t idle_offset = 0;
  int64_t next_offset = -1;  // A stream continues here.
  ResponseRef response;
};

class RowWriter {
 public:
  RowWriter(FollowerShard& shard, Partition& partition, FollowedPartition& owner)
      : shard_(shard), partition_(partition), owner_(owner) {}

  // Returns nothing if the end of the log has to be read first. The owner's on_warmed() then gets the row back.
  std::optional<storage::ReplicatedAppend> append(const LeaderRow& row, int32_t leader_epoch);
  // It must follow an append of any bytes. The owner's on_written() gets the result, and only a failure at once.
  void await_write(ResponseRef response);

  [[nodiscard]] bool warming() const { return waiting_row_.has_value(); }
  [[nodiscard]] int64_t unwritten_rows() const { return std::ssize(unwritten_); }
  [[nodiscard]] bool is_busy() const { return warming() || !unwritten_.empty(); }

 private:
  void on_warmed();
  void on_written(UnwrittenRow& row, proto::ErrorCode error);

  FollowerShard& shard_;
  Partition& partition_;
  FollowedPartition& owner_;
  std::optional<LeaderRow> waiting_row_;
  std::unique_ptr<storage::ColdRead> cold_;
  std::list<UnwrittenRow> unwritten_;
};

}  // namespace pelton::broker
