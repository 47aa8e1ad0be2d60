// The part of the Fetcher that reads from the follower that a leader prefers for client.rack (KIP-392).
#include <algorithm>
#include <cstdint>
#include <utility>

#include "client/consumer/fetcher.h"

namespace pelton::client::detail {

// Returns the broker from which to fetch the partition.
int32_t Fetcher::choose_replica(AssignedPartition& partition, const PartitionInfo& info) {
  const PreferredFollower& follower = partition.follower;
  if (follower.broker < 0) return info.leader;
  if (follower.leader_epoch != info.leader_epoch || loop().now_ns() >= follower.expires_ns) {
    partition.follower = {};
    return info.leader;
  }
  if (std::ranges::count(info.in_sync_replicas, follower.broker) == 0) {
    abandon_follower(partition);
    return info.leader;
  }
  brokers_[follower.broker].used_as_follower = true;
  return follower.broker;
}

void Fetcher::prefer_follower(AssignedPartition& partition, const Broker& leader, int32_t leader_epoch,
                              int32_t follower) {
  // The choice must last long enough for a fetch, however often the metadata is refreshed.
  int64_t lease_ms = std::max<int64_t>(config_.client.metadata_max_age_ms, config_.client.request_timeout_ms);
  partition.follower = {follower, leader.id, leader_epoch, loop().now_ns() + ns_of_ms(lease_ms)};
  // A selector that ignores the rack must not make a leader and a failing follower alternate at full speed.
  if (loop().now_ns() < leader.omit_rack_until_ns) back_off(partition);
}

// The leader would name the same follower again, so it gets requests without the rack for a while.
void Fetcher::abandon_follower(AssignedPartition& partition) {
  PreferredFollower follower = std::exchange(partition.follower, {});
  if (follower.broker < 0) return;
  brokers_[follower.leader].omit_rack_until_ns = loop().now_ns() + ns_of_ms(config_.client.request_timeout_ms);
  caller_.cluster().request_refresh();
}

// Moves all partitions that are read from this broker as a follower.
void Fetcher::return_to_leaders(Broker& broker) {
  broker.connect_deadline_ns = 0;
  if (!std::exchange(broker.used_as_follower, false)) return;
  for (auto& [name, partitions] : topics_) {
    for (auto& [index, partition] : partitions) {
      if (partition->follower.broker != broker.id) continue;
      abandon_follower(*partition);
      reconcile(*partition);
    }
  }
  // send_fetches() may have passed the leaders already.
  wake_at(loop().now_ns());
}

// A follower that only this client cannot reach stays in the ISR, so no metadata would end the wait.
void Fetcher::await_follower_connection(Broker& broker) {
  constexpr int64_t kConnectMs = 2000;
  if (broker.connect_deadline_ns == 0) broker.connect_deadline_ns = loop().now_ns() + ns_of_ms(kConnectMs);
  if (loop().now_ns() < broker.connect_deadline_ns) return wake_at(broker.connect_deadline_ns);
  return_to_leaders(broker);
}

}  // namespace pelton::client::detail
