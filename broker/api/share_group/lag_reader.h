// Reads the start offsets and the lag (KIP-1226) of share partitions, for DescribeShareGroupOffsets.
// It asks the share coordinators for their summaries, and then the partition leaders for their high watermarks. Both
// may be on any shard or broker.
//
// Each shard has one, which outlives the event loops of all shards. It holds nothing until it is used.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/core/shard/share_state_channel.h"
#include "broker/data/partition_client/partition_client.h"
#include "proto/messages/error_code.h"
#include "reactor/base/uuid.h"

namespace pelton::broker::share_group {

struct PartitionLag {
  // The caller sets these three. `group` is an index into the group ids.
  size_t group = 0;
  Uuid topic_id;
  int32_t partition = 0;

  int64_t start_offset = -1;  // It is -1 if the partition has not been consumed, or its state could not be read.
  int32_t leader_epoch = 0;
  int64_t lag = -1;                                  // It is -1 if it is unknown.
  proto::ErrorCode error = proto::ErrorCode::kNone;  // It says why the end offset could not be read.
};

class LagReader {
 public:
  using Callback = std::move_only_function<void(std::vector<PartitionLag> partitions)>;

  LagReader(BrokerShard& here, share::ShareStateChannel& channel, PeerShard& peers,
            const Sharded<LocalLeader>& leaders);
  ~LagReader();

  // `done` receives the partitions in the same order, on this shard and within a bounded time. It runs inside the call
  // if there are no partitions, and is dropped if the event loop ends first.
  void read(std::vector<std::string> group_ids, std::vector<PartitionLag> partitions, Callback done);

 private:
  class Read;

  BrokerShard& here_;
  share::ShareStateChannel& channel_;
  std::map<const Read*, std::unique_ptr<Read>> reads_;
  PartitionClient client_;
};

}  // namespace pelton::broker::share_group
