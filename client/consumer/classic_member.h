// ClassicMember: the part of the Membership that speaks the classic protocol: JoinGroup, SyncGroup, Heartbeat and
// LeaveGroup. It also resolves the subscription's pattern and, as the leader, assigns the group's partitions.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/call/caller.h"
#include "client/consumer/consumer_config.h"
#include "client/consumer/group_state.h"
#include "client/group/assignors.h"
#include "proto/messages/join_group.h"
#include "proto/messages/metadata.h"
#include "proto/messages/sync_group.h"

namespace pelton::client::detail {

// Returns the topics among `names` that the response denies.
DeniedTopics find_denied(const proto::MetadataResponse& reply, const std::set<std::string>& names);

class ClassicMember {
 public:
  // A Step runs `work` with the assignment's mutex, calls start_requests() and wakes the application.
  using Step = std::function<void(const std::function<void()>& work)>;

  // The references must outlive the member.
  ClassicMember(const ConsumerConfig& config, GroupState& group, Caller& caller, Step step)
      : config_(config), group_(group), caller_(caller), step_(std::move(step)) {}

  // Starts the requests that are due, and returns the time of the next one. It requires the assignment's mutex.
  uint64_t start_requests();
  void hasten_heartbeat() { next_heartbeat_ns_ = 0; }
  // A static member does not leave, so that its successor gets its partitions without a rebalance.
  [[nodiscard]] bool should_leave() const { return !member_id_.empty() && !config_.group.instance_id; }
  void send_leave(Call& call);

 private:
  using Topics = std::set<std::string>;

  // Unless a comment says otherwise, these require the mutex. The callbacks that they take run with the mutex too, and
  // only in the term in which their operation has started.
  void start_call(Attempt attempt, std::function<void()> on_success);
  template <class Request, class Reply, class Write>
  void send_held(Write write, void (ClassicMember::*read)(const Reply&));
  // This runs without the mutex.
  void step_in_term(uint64_t term, const std::function<void()>& work);

  uint64_t start_due_requests();
  void renew_session();
  void drop_partitions(const std::string& reason);
  void start_heartbeat();
  bool release_before_join();
  void start_join();
  void send_join();
  void on_joined(const proto::JoinGroupResponse& reply);
  void lead(const proto::JoinGroupResponse& reply);
  void send_sync(std::vector<Assignee> members);
  void on_synced(const proto::SyncGroupResponse& reply);
  void on_failure(const Error& error);

  void start_lookup();
  void schedule_lookup();

  [[nodiscard]] Error group_error(int16_t code, const std::string& action) const;
  Loop& loop() { return caller_.runtime().loop(); }

  const ConsumerConfig& config_;
  GroupState& group_;
  Caller& caller_;
  Step step_;

  uint64_t term_ = 0;
  std::string member_id_;
  int32_t coordinator_ = -1;
  const Assignor* assignor_ = nullptr;  // The coordinator has chosen it for this generation.
  bool must_join_ = true;
  bool joining_ = false;    // It is set from the search for the coordinator to the SyncGroup response.
  bool in_flight_ = false;  // A heartbeat or a join is in progress.
  bool held_ = false;       // The coordinator holds a request, and does not end the session meanwhile.
  int32_t failures_ = 0;
  uint64_t backoff_end_ns_ = 0;
  uint64_t next_heartbeat_ns_ = 0;
  uint64_t session_end_ns_ = 0;

  Topics topics_;                  // It holds the named and the matching topics.
  uint64_t resolved_version_ = 0;  // `topics_` belongs to this version of the subscription.
  uint64_t requested_version_ = 0;
  PartitionCounts led_;  // The leader's assignment is based on these counts. A missing topic has 0.
  bool looking_up_ = false;
  int32_t early_lookups_ = 0;
  uint64_t next_lookup_ns_ = 0;
};

}  // namespace pelton::client::detail
