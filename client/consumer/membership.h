// Membership: the loop thread's half of a group member (KIP-848). It joins, sends heartbeats, turns the coordinator's
// assignment into named partitions, enforces max.poll.interval.ms and leaves. One heartbeat is in flight at a time.
// With the classic protocol, a ClassicMember sends the requests instead.
#pragma once

#include <cstddef>
#include <cstdint>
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
#include "proto/messages/consumer_group_heartbeat.h"
#include "proto/messages/error_code.h"
#include "reactor/base/uuid.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::client::detail {

// The coordinator removes a silent member by itself, so leaving is not worth a longer wait.
inline constexpr int64_t kLeaveTimeoutMs = 5000;
// These limits bound the load and the memory that a response can cause.
inline constexpr int32_t kMinHeartbeatIntervalMs = 10;
inline constexpr size_t kMaxAssignedPartitions = 1'000'000;
inline constexpr size_t kMaxAssignedNameBytes = 249;
// A coordinator that is being created or loaded fails the first attempts.
inline constexpr int32_t kHeartbeatFailuresBeforeWarning = 5;

inline constexpr auto kRebalanceInProgress = static_cast<ErrorCode>(proto::ErrorCode::kRebalanceInProgress);

// Returns whether the error of a heartbeat means that the member must join again.
inline bool is_fenced(const Error& error) {
  return error.code() == ErrorCode::kFencedMemberEpoch || error.code() == ErrorCode::kUnknownMemberId ||
         error.code() == ErrorCode::kGroupIdNotFound;
}

class Membership {
 public:
  // The arguments must outlive the membership.
  Membership(const ConsumerConfig& config, Assignment& assignment, GroupState& group, Caller& caller)
      : config_(config), assignment_(assignment), group_(group), caller_(caller) {}

  // Reacts to what the application has changed in the group state, and sends the requests that are due.
  void advance();
  void stop();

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
  template <class Work>
  void step(const Work& work);
  void send_heartbeat(Call& call, uint64_t term);
  void send_leave(Call& call);
  void query_names(Call& call);

  // These require the assignment's mutex.
  void start_requests();
  void start_heartbeat();
  void start_leave();
  void start_topic_check();
  void start_access_check();
  void start_name_lookup();
  Expected<Request> build_heartbeat(int16_t version, RequestArrays& arrays);
  Error accept(const Reply& reply);
  void on_heartbeat_failure(const Error& error);
  void use_classic_protocol();
  void abandon_rejected_classic_protocol();
  void publish_target();
  void hasten_heartbeat();

  [[nodiscard]] Request base_request(int32_t epoch) const;
  Loop& loop() { return caller_.runtime().loop(); }

  const ConsumerConfig& config_;
  Assignment& assignment_;
  GroupState& group_;
  Caller& caller_;
  std::optional<ClassicMember> classic_storage_;  // Callbacks refer to it, so it stays for the life of the consumer.
  ClassicMember* classic_ = nullptr;              // It is set while the classic protocol is in use.
  bool prefers_classic_ = config_.group.prefers_classic;

  std::string member_id_;    // It stays the same for the life of the consumer.
  bool registered_ = false;  // The coordinator may know the member.
  bool in_flight_ = false;
  int32_t failures_ = 0;
  uint64_t next_heartbeat_ns_ = 0;

  PartitionsById assigned_;
  std::map<Uuid, std::string> names_;  // It holds the assigned topics whose names are known.
  bool names_due_ = false;
  bool looking_up_names_ = false;
  bool checking_topics_ = false;
  bool checking_access_ = false;
  uint64_t next_access_check_ns_ = UINT64_MAX;

  Timer timer_ = Timer::bind<&Membership::advance>(this);
  bool stopped_ = false;
};

}  // namespace pelton::client::detail
