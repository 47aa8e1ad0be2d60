// RepairRound drives one storage::LogRepair, and fetches its ranges from the other replicas, whatever their roles are.
//
// LogHealer owns it, and destroys it before the partition's log. That is safe at any time outside its own callbacks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "broker/core/shard/lifetime.h"
#include "broker/network/peer/peer.h"
#include "broker/replica/follower/follower_session.h"
#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/partition/partition.h"
#include "storage/log/repair/log_repair.h"

namespace pelton::broker {

struct RepairContext {
  BrokerShard& here;
  PeerShard& peers;
  FollowerCounters& counters;
  RepeatedNotice repaired;
  RepeatedNotice failed;
  std::function<void()> on_round_ended;
};

class RepairRound {
 public:
  struct Outcome {
    GapSearch::State state = GapSearch::State::kNoCopy;  // It applies to the ranges that remain.
    std::optional<int32_t> refill_epoch;  // Only a refill from this epoch's leader can restore one of them.
    std::vector<int32_t> holders;         // These brokers may have one of them.
  };

  // The round gives up the ranges inside `accepted` that no replica supplies.
  RepairRound(RepairContext& context, Partition& partition, storage::OffsetRange accepted);

  [[nodiscard]] bool ended() const { return lifetime_.ended(); }
  [[nodiscard]] const Outcome& outcome() const { return outcome_; }

 private:
  void advance();
  void log_repaired(const storage::LogRepair::Installed& segment);
  void continue_after(int64_t delay_ms);
  void run_job();
  void on_worked(Status worked);
  void end(GapSearch::State state);
  [[nodiscard]] const PartitionInfo* find_info() const;
  [[nodiscard]] bool may_reload(const PartitionInfo& info) const;

  void fetch(const PartitionInfo& info);
  void build_fetch(proto::FetchRequest& request, proto::Arena& arena, int16_t version);
  void on_fetched(PeerResult<proto::FetchResponse>& result);
  void take_row(const proto::FetchResponse::PartitionData& row, const PartitionInfo& info);
  void take_error(proto::ErrorCode error, const PartitionInfo& info);
  void end_source(GapSearch::State state);

  RepairContext& context_;
  Partition& partition_;
  storage::LogRepair repair_;
  Outcome outcome_;
  int64_t wait_ms_ = 0;

  // These describe the search for the current range. The last source is being asked.
  std::vector<int32_t> sources_;
  Outcome range_;
  int empty_responses_ = 0;
  std::optional<int32_t> follower_epoch_;  // If it is set, the request is that of a follower in this leader epoch.
  std::unique_ptr<Peer> peer_;
  int32_t peer_id_ = -1;
  proto::FetchRequest::FetchTopic topic_;
  proto::FetchRequest::FetchPartition row_;

  Timer timer_ = Timer::bind<&RepairRound::advance>(this);
  Lifetime lifetime_;
};

}  // namespace pelton::broker
