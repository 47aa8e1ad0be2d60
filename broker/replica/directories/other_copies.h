// What the other replicas of a partition can do without this broker's copy.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/replica/recovery/copy_queries.h"

namespace pelton::broker {

// Returns whether `broker` is another broker, in the ISR, and electable.
bool is_successor(const BrokerShard& here, const PartitionInfo& info, int32_t broker);
// Returns min.insync.replicas, capped by the number of replicas.
size_t min_isr_of(const BrokerShard& here, const Partition& partition, const PartitionInfo& info);
// Returns whether the successors alone meet the minimum ISR.
bool can_spare(const BrokerShard& here, const Partition& partition, const PartitionInfo& info);

// OtherCopies queries the successors of one shard's replicas, and keeps their reports for a few seconds.
class OtherCopies {
 public:
  struct Tally {
    void add(const CopyReport& report);

    size_t copies = 0;      // These replicas count as copies (copy_rule.h).
    size_t incomplete = 0;  // These work, but have missing or damaged records.
  };

  using Responded = std::function<void(const ReplicaKey& key)>;

  OtherCopies(BrokerShard& here, PeerShard& peers, Responded responded)
      : here_(here), peers_(peers), responded_(std::move(responded)), queries_(here, peers) {}

  // Returns how many successors count as copies in the partition's leader epoch, or nothing if the call has to be
  // repeated.
  std::optional<size_t> count_copies(Partition& partition, const PartitionInfo& info);
  // Returns whether the replica that the controller would elect next has just reported an intact copy, or nothing if
  // the call has to be repeated. A replica that cannot report does not count.
  std::optional<bool> successor_is_intact(Partition& partition, const PartitionInfo& info);
  // Returns whether the replica that would lead without this one has just fetched from this broker or reported a
  // working copy, or nothing if its query has not ended. Such a report then calls `responded`. `partition` is null if
  // this broker has not created its log.
  std::optional<bool> successor_responds(const ReplicaKey& key, Partition* partition, const PartitionInfo& info);
  // Sums up the reports of the successors in any leader epoch. This broker need not have a replica.
  std::optional<Tally> tally(const ReplicaKey& key, const std::string& topic, const PartitionInfo& info);
  void stop() { queries_.stop(); }

 private:
  using BrokerReports = std::vector<std::pair<int32_t, CopyReport>>;
  struct Reports {
    BrokerReports current;
    uint64_t expires_ns = 0;
    // These belong to the latest queries.
    BrokerReports collected;
    size_t pending = 0;
    uint64_t refresh_ns = 0;
    // The last report of this broker counts even while other queries are pending.
    int32_t successor = -1;
    std::optional<bool> successor_works;
    uint64_t successor_ns = 0;
  };
  using Query = std::function<void(int32_t broker, CopyQueries::Done done)>;

  std::optional<Tally> tally_with(const ReplicaKey& key, const PartitionInfo& info, const Query& query);
  void refresh(const ReplicaKey& key, Reports& reports, const PartitionInfo& info, const Query& query);
  void expire();

  BrokerShard& here_;
  PeerShard& peers_;
  Responded responded_;
  std::map<ReplicaKey, Reports> reports_;
  CopyQueries queries_;
  Timer expiry_ = Timer::bind<&OtherCopies::expire>(this);
};

}  // namespace pelton::broker
