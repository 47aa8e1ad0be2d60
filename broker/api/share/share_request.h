// The steps that ShareFetch and ShareAcknowledge have in common: the checks of the group and member, the search for
// the session, and the acknowledgements.
//
// A ShareRequest is the state of its request. Only the search for the session and the slots leave the origin shard.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "broker/core/metadata/leader_hints.h"
#include "broker/core/request/request.h"
#include "broker/data/share/delivery_window.h"
#include "broker/data/share/share_sessions.h"
#include "broker/replica/partition/fan_out.h"

namespace pelton::broker::share {

struct ShareRequest;

struct AcknowledgeSlot : FanOut<AcknowledgeSlot>::SlotBase {
  [[nodiscard]] PartitionId id() const { return {topic_id, index}; }
  static void explain_wait(BrokerShard& /*owner*/, Wait& wait, uint64_t /*since_ns*/) {
    wait.cause = WaitCause::kCoordinator;
  }

  Uuid topic_id;
  int32_t index = 0;
  const ShareRequest* request = nullptr;
  std::span<Acknowledgement> acknowledgements;
  proto::ErrorCode error = proto::ErrorCode::kNone;
};

struct ShareRequest {
  static ShareRequest& of(Request& request) { return *static_cast<ShareRequest*>(request.state); }

  std::string_view group_id;
  std::string_view member_id;
  int32_t epoch = 0;
  bool may_renew = false;
  std::shared_ptr<ShareSession> session;  // It is null if the member has none.
  proto::ErrorCode session_error = proto::ErrorCode::kNone;
  int32_t lock_duration_ms = 0;
  std::span<AcknowledgeSlot> acknowledged;  // acknowledge() sorts them by partition, and removes repetitions.
  Request::Continue at_session = nullptr;
  Request::Continue after_session = nullptr;
  bool reports_applied = false;
};

// Returns the top-level error of a request that must not reach its session.
proto::ErrorCode check_share_request(BrokerShard& here, Request& request, std::optional<std::string_view> group_id,
                                     std::optional<std::string_view> member_id);

// Checks the request, and makes `state` its state.
template <class Message>
proto::ErrorCode begin_share_request(BrokerShard& here, Request& request, const Message& asked, ShareRequest& state) {
  request.state = &state;
  state.group_id = asked.group_id.value_or("");
  state.member_id = asked.member_id.value_or("");
  state.epoch = asked.share_session_epoch;
  state.may_renew = asked.is_renew_ack;
  return check_share_request(here, request, asked.group_id, asked.member_id);
}

// Looks for the session on every shard, and applies the request's epoch to it. The epochs 0 and -1 end the session.
// If the session continues, `at_session` runs on its shard unless it is null. `then` runs on the origin shard.
void enter_session(BrokerShard& here, Request& request, Request::Continue at_session, Request::Continue then);

// Finds the shard that owns a partition. It authorizes consecutive partitions of one topic only once.
class PartitionLocator {
 public:
  PartitionLocator(const BrokerShard& here, const Request& request) : here_(here), request_(request) {}

  Result<ShardId, proto::ErrorCode> locate(const PartitionId& id);

 private:
  const BrokerShard& here_;
  const Request& request_;
  const TopicInfo* topic_ = nullptr;
  bool allowed_ = false;
};

// Creates a slot for each partition of the request.
template <class Message>
void read_acknowledgements(Request& request, const Message& asked) {
  size_t count = 0;
  for (const auto& topic : asked.topics) count += topic.partitions.size();
  const auto slots = request.make_states<AcknowledgeSlot>(count);
  auto slot = slots.begin();
  for (const auto& topic : asked.topics) {
    for (const auto& partition : topic.partitions) {
      slot->topic_id = topic.topic_id;
      slot->index = partition.partition_index;
      slot->acknowledgements = request.arena().array<Acknowledgement>(partition.acknowledgement_batches.size());
      std::ranges::transform(partition.acknowledgement_batches, slot->acknowledgements.begin(), [](const auto& batch) {
        return Acknowledgement{batch.first_offset, batch.last_offset, batch.acknowledge_types};
      });
      ++slot;
    }
  }
  ShareRequest::of(request).acknowledged = slots;
}

// Applies the slots on their shards. `done` runs when all are stored or have failed, possibly inside the call.
// If some have to wait for their write, `applied` runs before that, when all have taken effect in memory.
void acknowledge(BrokerShard& here, Request& request, Request::Continue done, Request::Continue applied = nullptr);
// Releases the member's remaining records if the request has closed its session. Call it after acknowledge().
void finish_closing(BrokerShard& here, Request& request);
std::optional<std::string_view> acknowledge_error_message(proto::ErrorCode error);

// Builds the topics of a response from partitions that are added in sorted order.
template <class Response>
class ResponseTopics {
 public:
  using Topic = typename decltype(Response::responses)::value_type;
  using Data = typename Response::PartitionData;

  ResponseTopics(const BrokerShard& here, Request& request, size_t max_partitions)
      : here_(here),
        request_(request),
        hints_(*here.catalog, request.connection(), here.config),
        topics_(request.arena().array<Topic>(max_partitions)),
        data_(request.arena().array<Data>(max_partitions)) {}

  Data& add(const PartitionId& id) {
    if (topic_count_ == 0 || topics_[topic_count_ - 1].topic_id != id.topic_id)
      topics_[topic_count_++] = {id.topic_id, data_.subspan(count_, 0)};
    auto& partitions = topics_[topic_count_ - 1].partitions;
    partitions = {partitions.data(), partitions.size() + 1};
    data_[count_].partition_index = id.index;
    return data_[count_++];
  }

  // Names the current leader if the error calls for that.
  void add_leader(const PartitionId& id, proto::ErrorCode error, Data& data) {
    if (error != proto::ErrorCode::kNotLeaderOrFollower) return;
    const TopicInfo* topic = here_.catalog->find(id.topic_id);
    const PartitionInfo* partition = topic != nullptr ? topic->partition(id.index) : nullptr;
    if (partition == nullptr) return;
    struct {
      proto::BrokerId leader_id;
      int32_t leader_epoch = -1;
    } leader;
    hints_.add(*partition, leader);
    data.current_leader = {leader.leader_id.value, leader.leader_epoch};
  }

  void respond() {
    Response response;
    response.acquisition_lock_timeout_ms = ShareRequest::of(request_).lock_duration_ms;
    response.responses = topics_.first(topic_count_);
    response.node_endpoints = hints_.endpoints<typename Response::NodeEndpoint>(request_.arena());
    request_.respond(response);
  }

 private:
  const BrokerShard& here_;
  Request& request_;
  LeaderHints hints_;
  std::span<Topic> topics_;
  std::span<Data> data_;
  size_t topic_count_ = 0;
  size_t count_ = 0;
};

}  // namespace pelton::broker::share
