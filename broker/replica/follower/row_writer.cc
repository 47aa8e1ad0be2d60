#include "broker/replica/follower/row_writer.h"

#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/follower/followed_partition.h"
#include "storage/file/lookup_files.h"

namespace pelton::broker {

std::optional<storage::ReplicatedAppend> RowWriter::append(const LeaderRow& row, int32_t leader_epoch) {
  BrokerShard& here = shard_.here_;
  storage::Log& log = partition_.log();
  const auto resume = [](void* self) { static_cast<RowWriter*>(self)->on_warmed(); };
  if (!log.ready_for_append() && !storage::run_lookup(here.storage, cold_, this, resume, [&] { log.look_at_end(); })) {
    log.track(storage::DiskQueue::kWrites, cold_->operation);
    waiting_row_ = row;
    waiting_row_->next_offset = -1;  // The rows that arrive meanwhile are discarded.
    return std::nullopt;
  }
  cold_.reset();
  // A released disk reserve is not for records.
  if (log.home()->short_of_space() && !partition_.may_use_reserve()) log.suspend({ENOSPC});
  return log.append_replicated(row.records, leader_epoch, here.shard.loop().wall_ms(), row.high_watermark,
                               row.idle_offset);
}

void RowWriter::on_warmed() {
  const LeaderRow row = *std::exchange(waiting_row_, std::nullopt);
  owner_.on_warmed(row);
  if (!warming()) cold_.reset();
}

void RowWriter::await_write(ResponseRef response) {
  std::list<UnwrittenRow>& spare = shard_.memory_.spare_rows;
  if (spare.empty()) spare.emplace_back();
  unwritten_.splice(unwritten_.end(), spare, spare.begin());
  UnwrittenRow& row = unwritten_.back();
  row.writer = this;
  row.response = std::move(response);
  row.waiter.offset = partition_.log().next_offset();
  row.waiter.owner = &row;
  row.waiter.done = [](void* self, proto::ErrorCode error) {
    static_cast<UnwrittenRow*>(self)->writer->on_written(*static_cast<UnwrittenRow*>(self), error);
  };
  partition_.wait_written(row.waiter);
}

void RowWriter::on_written(UnwrittenRow& row, proto::ErrorCode error) {
  row.response.reset();
  std::list<UnwrittenRow>& spare = shard_.memory_.spare_rows;
  spare.splice(spare.begin(), unwritten_, std::ranges::find(unwritten_, &row, [](auto& each) { return &each; }));
  owner_.on_written(error);
}

}  // namespace pelton::broker
