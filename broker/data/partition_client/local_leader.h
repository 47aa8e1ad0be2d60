// LocalLeader serves the calls of this broker's PartitionClients on the shard that owns the partition.
//
// Each shard has one, which must be destroyed before the shard's partitions. It owns everything that a log uses during
// a call, because the caller's shard may be destroyed first.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <vector>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/shard/shard_calls.h"
#include "broker/data/partition_client/partition_client.h"

namespace pelton::broker {

class EarlierWrites;
class Partition;

class LocalLeader {
 public:
  using Outcome = PartitionClient::Outcome;

  explicit LocalLeader(BrokerShard& here);
  ~LocalLeader();

  // These three implement the functions of PartitionClient with the same names.
  void produce(ReplicaKey key, std::vector<uint8_t> batch, CallReply<Outcome> reply);
  void read(ReplicaKey key, int64_t offset, int32_t max_bytes, CallReply<Outcome> reply);
  void list_offset(ReplicaKey key, PartitionClient::OffsetQuery query, CallReply<Outcome> reply);

 private:
  struct Append;
  struct Read;

  Partition* find_and_start_opening(ReplicaKey key);
  void report_offset(ReplicaKey key, PartitionClient::Position position, CallReply<Outcome> reply);
  void report_after_earlier_writes(ReplicaKey key, PartitionClient::Position position, CallReply<Outcome> reply);
  static bool append(Append& pending, Partition& partition);
  static void finish_append(Append& pending);

  BrokerShard& here_;
  std::list<Append> appends_;
  std::list<Read> reads_;
  std::list<std::unique_ptr<EarlierWrites>> offset_waits_;
};

}  // namespace pelton::broker
