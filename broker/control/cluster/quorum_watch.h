// QuorumWatch: polls the active controller with DescribeQuorum, and keeps MembershipStatus::voters current. It also
// asks each new controller whether it has an authorizer.
//
// It belongs to kCatalogShard and serves only monitoring. It has its own connection, so it cannot delay a heartbeat.
//
// All times in a response come from the active controller's clock. A failed poll removes the samples instead of keeping
// old ones.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "broker/control/cluster/membership_status.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/peer/peer.h"

namespace pelton::proto {
struct DescribeQuorumResponse;
}  // namespace pelton::proto

namespace pelton::broker {

class QuorumWatch {
 public:
  QuorumWatch(BrokerShard& here, PeerShard& peers, MembershipStatus& status);

  // It does nothing if the watch is running.
  void start();
  void stop();

 private:
  void poll();
  void on_described(const proto::DescribeQuorumResponse& response);
  void check_authorizer();
  void on_denied();
  void log_changes();

  BrokerShard& here_;
  PeerShard& peers_;
  MembershipStatus& status_;
  std::unique_ptr<Peer> controller_;
  std::map<int32_t, int64_t> polls_down_;  // For each voter, it counts the consecutive responses that show it as down.
  int32_t probed_epoch_ = -1;
  bool denial_logged_ = false;
  Timer timer_ = Timer::bind<&QuorumWatch::poll>(this);
};

}  // namespace pelton::broker
