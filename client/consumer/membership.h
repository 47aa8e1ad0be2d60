// Membership: the loop thread's half of a group member (KIP-848). It builds the heartbeats and turns the coordinator's
// assignment into named partitions. With the classic protocol, a ClassicMember sends the requests instead.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/call/caller.h"
#include "client/call/queries.h"
#include "client/consumer/assignment.h"
#include "client/consumer/classic_member.h"
#include "client/consumer/consumer_config.h"
#include "client/consumer/group_state.h"
#include "client/consumer/heartbeat_loop.h"
#include "proto/messages/consumer_group_heartbeat.h"
#include "proto/messages/error_code.h"
#include "reactor/base/uuid.h"

namespace pelton::client::detail {

inline constexpr auto kRebalanceInProgress = static_cast<ErrorCode>(proto::ErrorCode::kRebalanceInProgress);

class Membership final : public HeartbeatLoop {
 public:
  // The arguments must outlive the membership.
  Membership(const ConsumerConfig& config, Assignment& assignment, GroupState& group, Caller& caller)
      : HeartbeatLoop({config.client, config.group_id, "group", config.group.max_poll_interval_ms}, group, caller),
        config_(config),
        assignment_(assignment),
        group_(group) {}

  // These are attempts of a Call. They identify the member if the consumer has joined its group.
  void commit(Call& call, CommitStamp stamp, const CommitMap& offsets);
  void fetch_committed(Call& call, const std::vector<TopicPartition>& partitions, CommitMap& result,
                       PartitionErrors* failures = nullptr);

 private:
  using Request = proto::ConsumerGroupHeartbeatRequest;
  using Reply = proto::ConsumerGroupHeartbeatResponse;
  using PartitionsById = std::map<Uuid, std::set<int32_t>>;

  // The arrays of a request point into this.
  struct RequestArrays {
    std::vector<std::string_view> topics;
    std::vector<std::vector<int32_t>> indexes;
    std::vector<Request::TopicPartitions> owned;
  };

  // These run without the assignment's mutex.
  void update_state(const std::function<void()>& work) override;
  void send_heartbeat(Call& call) override;
  void send_leave(Call& call) override;
  void query_names(Call& call);

  // These require the assignment's mutex.
  uint64_t last_poll_ns() override { return group_.waiting_polls > 0 ? loop().now_ns() : group_.last_poll_ns; }
  uint64_t start_member_requests() override;
  void on_heartbeat_failure(const Error& error) override;
  void withdraw() override { group_.withdraw(); }
  bool prepare_leave() override;
  void hasten_heartbeat() override;
  void start_topic_check();
  void start_access_check();
  void start_name_lookup();
  Expected<Request> build_heartbeat(int16_t version, RequestArrays& arrays);
  Error accept(const Reply& reply);
  void use_classic_protocol();
  void abandon_rejected_classic_protocol();
  void publish_target();

  [[nodiscard]] Request base_request(int32_t epoch) const;

  const ConsumerConfig& config_;
  Assignment& assignment_;
  GroupState& group_;
  std::optional<ClassicMember> classic_storage_;  // Callbacks refer to it, so it stays for the life of the consumer.
  ClassicMember* classic_ = nullptr;              // It is set while the classic protocol is in use.
  bool prefers_classic_ = config_.group.prefers_classic;

  std::string member_id_;        // It stays the same for the life of the consumer.
  bool registered_ = false;      // The coordinator may know the member.
  uint64_t heartbeat_term_ = 0;  // The heartbeat in flight was started in this term.

  PartitionsById assigned_;
  std::map<Uuid, std::string> names_;  // It holds the assigned topics whose names are known.
  bool names_due_ = false;
  bool looking_up_names_ = false;
  bool checking_topics_ = false;
  bool checking_access_ = false;
  uint64_t next_access_check_ns_ = UINT64_MAX;
};

}  // namespace pelton::client::detail
