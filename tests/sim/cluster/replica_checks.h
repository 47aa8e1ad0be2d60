// Checks that look inside the brokers and their disks. They find a bad replica even if it is never elected.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "tests/sim/cluster/cluster.h"

namespace pelton::sim {

struct StoredRecord {
  int32_t leader_epoch;
  int64_t producer_id;
  std::string key;
  std::string value;
  friend bool operator==(const StoredRecord&, const StoredRecord&) = default;
};

// Reads a replica's segment files and returns the records by offset, from its log start.
std::map<int64_t, StoredRecord> stored_records(Cluster& cluster, int32_t broker, const Route& route);

// Waits until every ISR is full and every log is committed to its end. Then requires identical replicas,
// or the same values for all keys of a compacted topic. A deleted key may differ unless `tombstones_lasted`.
void compare_replicas(Cluster& cluster, bool tombstones_lasted = true);

// Requires that a leader with an intact copy has not left its partition to dead brokers: either it can be elected
// again, or a member of the ISR runs. Call it when the controller has accepted the leader's withdrawal.
void check_handover(Cluster& cluster, const Route& route, int32_t former_leader);

// Requires that every replica that the controller could elect cleanly reaches the highest high watermark so far. On a
// synced topic, only records on stable storage count.
class CommitWatch {
 public:
  explicit CommitWatch(Cluster& cluster) : cluster_(cluster) {}

  void check();
  // The partition's current leader may lack committed records.
  void allow_loss(const Route& route);

 private:
  struct Committed {
    int64_t end = 0;
    int32_t first_epoch = 0;  // Leaders of earlier epochs are ignored.
    std::set<int32_t> added_unverified;
  };

  Committed& committed(const Route& route);

  Cluster& cluster_;
  std::map<std::pair<Uuid, int32_t>, Committed> committed_;
};

}  // namespace pelton::sim
