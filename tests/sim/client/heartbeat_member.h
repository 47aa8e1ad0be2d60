// A member of a group of the consumer protocol (KIP-848). It revokes partitions slowly, commits offsets, changes its
// subscription and assignor, leaves, dies, and sleeps past its session timeout.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "proto/messages/consumer_group_heartbeat.h"
#include "tests/sim/client/client.h"

namespace pelton::sim {

class HeartbeatMember : public Client {
 public:
  // The broker of the simulation is configured with this timeout.
  static constexpr int32_t kSessionTimeoutMs = 3'000;

  HeartbeatMember(Context& context, std::string name, bool static_member);
  // Returns true when the member has its assignment and every partition that it subscribes to has an owner.
  bool settled() const override;

 private:
  void work() override;
  void pause();
  void act();
  void heartbeat();
  void on_heartbeat(const proto::ConsumerGroupHeartbeatResponse& response, uint64_t sent_ns, bool acknowledged);
  bool take_assignment(const proto::ConsumerGroupHeartbeatResponse& response);
  void leave();
  void commit();
  // Returns true for kNone. Otherwise the member has scheduled its next step.
  bool succeeded(int16_t code, const char* api);
  // Gives up all partitions, so that the next heartbeat joins the group.
  void reset();
  void report();
  proto::ConsumerGroupHeartbeatRequest identify() const;
  bool revoking() const;

  const bool static_;
  std::string id_;
  uint32_t processes_ = 0;
  int32_t epoch_ = 0;
  size_t topics_ = 1;  // The member subscribes to this many of the model's first topics.
  bool by_regex_ = false;
  bool wants_range_ = false;
  bool send_all_fields_ = true;
  std::set<PartitionId> assigned_;
  std::set<PartitionId> held_;
  std::set<PartitionId> reported_;
  uint64_t renewed_ns_ = 0;                      // The last successful heartbeat was sent at this time.
  std::optional<uint64_t> revocation_start_ns_;  // The coordinator's rebalance timeout began no earlier.
};

}  // namespace pelton::sim
