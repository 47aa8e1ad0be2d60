// CopyQueries requests reports on the copies that other brokers have of one shard's partitions.
//
// It has one request in flight per broker, for many partitions, and closes its connections when it is idle. A caller
// bounds its queries, usually to one per partition and broker. Destruction drops the callbacks.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/shard/lifetime.h"
#include "broker/network/peer/peer.h"
#include "broker/replica/recovery/copy_report.h"

namespace pelton::broker {

class CopyQueries {
 public:
  using Done = std::move_only_function<void(const CopyReport&)>;

  CopyQueries(BrokerShard& here, PeerShard& peers) : here_(here), peers_(peers) {}

  // `done` runs once, and never inside this call. It gets CopyState::kBusy if the broker does not respond, or has
  // another leader epoch for the partition. The partition need not outlive the call.
  void query(int32_t broker, Partition& partition, Done done);
  // Queries a partition in any leader epoch. This broker need not have a replica of it.
  void query(int32_t broker, const ReplicaKey& key, const std::string& topic, Done done);
  // Drops all queries.
  void stop() { links_.clear(); }

 private:
  struct Query {
    ReplicaKey key;
    std::string topic;
    int32_t leader_epoch = -1;
    LogEnd own;
    Done done;
    CopyReport report;
  };
  struct Link {
    std::unique_ptr<Peer> peer;
    std::deque<Query> waiting;
    std::vector<Query> sent;
  };

  void send_waiting();
  void request_reports(Link& link);
  void request_high_watermarks(Link& link);
  void request_log_starts(Link& link);
  void finish(Link& link);
  void close_idle();

  BrokerShard& here_;
  PeerShard& peers_;
  std::map<int32_t, Link> links_;
  Timer send_ = Timer::bind<&CopyQueries::send_waiting>(this);
  Timer idle_ = Timer::bind<&CopyQueries::close_idle>(this);
};

// CopySurvey collects one report from each other replica of a partition.
class CopySurvey {
 public:
  // Queries the unfenced brokers that have not reported yet. After a failure, it pauses for a growing time.
  void advance(const BrokerShard& here, CopyQueries& queries, Partition& partition, const PartitionInfo& info);
  [[nodiscard]] const std::map<int32_t, CopyReport>& reports() const { return reports_; }
  [[nodiscard]] bool in_flight() const { return !pending_.empty(); }

 private:
  std::map<int32_t, CopyReport> reports_;
  std::set<int32_t> pending_;
  uint64_t backoff_ns_ = 0;
  uint64_t retry_ns_ = 0;
  Lifetime lifetime_;
};

}  // namespace pelton::broker
