// MetadataSource reads __remote_log_metadata as a consumer would. It reaches a leader on this broker with a cross-shard
// message, and another broker with ListOffsets and Fetch requests.
//
// Each shard has one, which must be destroyed before the shard's partitions and peers. It never repeats a query, and
// its callers bound the queries in flight.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <vector>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/sharded.h"
#include "broker/network/peer/peer.h"
#include "proto/messages/error_code.h"

namespace pelton::broker {

class MetadataSource {
 public:
  // These two values of `offset` ask for an offset instead of records, as in ListOffsets.
  static constexpr int64_t kHighWatermark = -1;
  static constexpr int64_t kLogStart = -2;

  struct Outcome {
    proto::ErrorCode error = proto::ErrorCode::kNone;
    int64_t offset = -1;
    std::vector<uint8_t> batches;  // They are not validated, and the last one may be cut short.
  };
  using Callback = std::move_only_function<void(const Outcome&)>;

  MetadataSource(BrokerShard& here, PeerShard& peers, const Sharded<MetadataSource>& all);
  ~MetadataSource();
  MetadataSource(const MetadataSource&) = delete;
  MetadataSource& operator=(const MetadataSource&) = delete;

  // `done` runs once on this shard, and never inside the call.
  void query(Uuid topic_id, const PartitionInfo& partition, int64_t offset, Callback done);

 private:
  struct Query {
    Uuid topic_id;
    int32_t index = 0;
    int32_t leader_epoch = -1;
    int64_t offset = 0;
    Callback done;
  };
  struct Transfer;
  struct LocalRead;
  struct OffsetQueries;

  void list_offset(int32_t leader, Peer& peer, Query query);
  static void fetch(Peer& peer, Query query);
  // These two run on the leader's shard.
  void serve(Transfer& transfer);
  void respond(Transfer& transfer, Outcome outcome);

  BrokerShard& here_;
  PeerShard& peers_;
  const Sharded<MetadataSource>& all_;
  std::list<Transfer> transfers_;
  std::list<LocalRead> reads_;
  // The keys are broker ids. The offset queries for a broker share a request until it is sent.
  std::map<int32_t, Peer> brokers_;
  std::map<int32_t, std::shared_ptr<OffsetQueries>> offset_queries_;
};

}  // namespace pelton::broker
