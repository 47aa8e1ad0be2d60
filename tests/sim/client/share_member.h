// The half of a share consumer that talks to the group coordinator. It joins, leaves, dies and sleeps past its session
// timeout. Like an operator's monitoring, it also describes the group's start offsets.
//
// The ShareWorkload owns it for the whole run.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "proto/messages/share_group_heartbeat.h"
#include "tests/sim/client/client.h"
#include "tests/sim/client/share_topics.h"

namespace pelton::sim {

class ShareMember : public Client {
 public:
  static constexpr uint64_t kSessionTimeoutMs = 2'500;

  ShareMember(Context& context, const std::string& name, const ShareGroupSpec& group, const ShareTopics& topics);

  const ShareGroupSpec& group() const { return group_; }
  const std::string& id() const { return id_; }
  bool is_assigned(const SharePartition& partition) const {
    return assigned_.contains({partition.topic_id, partition.index});
  }

 private:
  void work() override { heartbeat(); }
  void pause();
  void act();
  void heartbeat();
  void on_heartbeat(const proto::ShareGroupHeartbeatResponse& response);
  void become_new_member();
  void describe_offsets();

  const ShareGroupSpec& group_;
  const ShareTopics& topics_;
  std::string id_;
  int32_t epoch_ = 0;
  int processes_ = 0;
  bool response_lost_ = false;  // The next heartbeat has all fields, so that its response has the assignment.
  std::set<std::pair<Uuid, int32_t>> assigned_;
};

}  // namespace pelton::sim
