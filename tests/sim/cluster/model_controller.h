// The decisions of an Apache Kafka controller, with eligible leader replicas enabled. ControllerQuorum serves it.
//
// Each call changes the image at once and collects records, which flush() appends to the log as one batch. A request
// that no correct broker sends fails the run.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proto/messages/allocate_producer_ids.h"
#include "proto/messages/alter_partition.h"
#include "proto/messages/assign_replicas_to_dirs.h"
#include "proto/messages/broker_heartbeat.h"
#include "proto/messages/broker_registration.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/error_code.h"
#include "tests/sim/client/routes.h"
#include "tests/sim/cluster/cluster_image.h"
#include "tests/sim/cluster/quorum_log.h"
#include "tests/sim/cluster/report.h"

namespace pelton::sim {

inline constexpr std::string_view kClusterId = "c2ltdWxhdGVkLWNsdXN0ZQ";
inline constexpr uint64_t kSessionNs = 1'500 * kMilli;

// A broker's own heartbeats always have a metadata offset.
inline bool is_peer_report(const proto::BrokerHeartbeatRequest& request) {
  return request.want_fence && request.current_metadata_offset < 0;
}

class ModelController {
 public:
  ModelController(World& world, const Report& report, QuorumLog& log);

  std::function<void(const Route&)> on_unclean_election = [](const Route&) {};
  // It is called after a directory assignment has ended this broker's leadership.
  std::function<void(const Route&, int32_t broker)> on_leader_withdrawn = [](const Route&, int32_t) {};
  uint64_t session_ns = kSessionNs;  // Brokers learn of a change from the next active controller.
  int32_t held_fenced = -1;          // Every heartbeat of this broker fences it.
  bool unclean_in_file = false;      // The controllers' files allow unclean elections.

  const ClusterImage& image() const { return image_; }
  const PartitionState& partition(const Route& route) const;
  bool is_active(int32_t broker) const;
  // Returns whether the broker has registered the directory of its replica.
  bool is_online(const PartitionState& state, int32_t broker) const;
  // Returns whether a topic without a setting of its own allows unclean elections.
  bool unclean_by_default() const;
  bool allows_unclean(const std::string& topic) const;
  uint64_t expired_sessions() const { return expired_sessions_; }

  // These are the requests of brokers. The responses point into the request and the controller.
  proto::BrokerRegistrationResponse handle(const proto::BrokerRegistrationRequest& request);
  proto::BrokerHeartbeatResponse handle(const proto::BrokerHeartbeatRequest& request);
  proto::AlterPartitionResponse handle(const proto::AlterPartitionRequest& request);
  proto::AllocateProducerIdsResponse handle(const proto::AllocateProducerIdsRequest& request);
  proto::AssignReplicasToDirsResponse handle(const proto::AssignReplicasToDirsRequest& request);
  proto::CreateTopicsResponse handle(const proto::CreateTopicsRequest& request);

  // These are the actions of an operator. Each new partition needs an active replica.
  void create_topic(const std::string& name, const std::vector<BrokerIds>& assignment, Configs configs = {});
  void delete_topic(const std::string& name);
  void configure(ConfigOwner owner, const std::string& name, const Configs& configs);
  void elect(const Route& route, const Election& election);
  void reassign(const Route& route, const BrokerIds& target);
  void cancel_reassignment(const Route& route);
  void reorder(const Route& route, const BrokerIds& replicas);

  void expire_sessions();
  // A new active controller starts a full session for each unfenced broker.
  void restart_sessions();
  void flush();

 private:
  int64_t next_offset() const { return log_.end() + static_cast<int64_t>(records_.count()); }
  // Returns null if the epoch is not the broker's current one.
  Registration* find_broker(proto::BrokerId id, int64_t epoch);
  const TopicState* find_topic(Uuid id) const;
  void check_registration(const proto::BrokerRegistrationRequest& request) const;
  void set_fenced(Registration& broker, bool fenced);
  bool may_shut_down(Registration& broker);
  void fail_directories(Registration& broker, std::span<const Uuid> offline);
  void assign_default_directories(PartitionState& state) const;
  // Removes the broker from the ISRs in which it can no longer serve, and elects the missing leaders.
  void review_partitions(int32_t broker, const Election& election = {});
  void change(const Route& route, PartitionState next, const Election& election = {});
  proto::ErrorCode alter(int32_t sender, const Route& route,
                         const proto::AlterPartitionRequest::PartitionData& request);

  World& world_;
  const Report& report_;
  QuorumLog& log_;
  ClusterImage image_;
  broker::MetadataRecords records_;
  proto::Arena arena_{SIZE_MAX};  // It is never reset.
  uint64_t expired_sessions_ = 0;
};

}  // namespace pelton::sim
