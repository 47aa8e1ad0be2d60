#include "tests/sim/client/heartbeat_member.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "proto/messages/error_code.h"
#include "proto/messages/offset_commit.h"
#include "tests/sim/client/committed_offset.h"

namespace pelton::sim {

using proto::ErrorCode;

namespace {

constexpr const char* kConsumerGroup = "consumers";
constexpr int16_t kHeartbeatVersion = 1;
constexpr int32_t kRebalanceTimeoutMs = 4'000;
constexpr size_t kMaxSubscribedTopics = 3;
constexpr int32_t kLeaveEpoch = -1;
constexpr int32_t kStaticLeaveEpoch = -2;

}  // namespace

HeartbeatMember::HeartbeatMember(Context& context, std::string name, bool static_member)
    : Client(context, std::move(name)), static_(static_member), id_(this->name()) {}

bool HeartbeatMember::settled() const {
  for (size_t topic = 0; topic < topics_; ++topic) {
    for (int32_t index = 0; index < model_.topics()[topic].partitions; ++index) {
      if (model_.owners().owner({.topic = topic, .index = index}).empty()) return false;
    }
  }
  return epoch_ > 0 && !revocation_start_ns_;
}

bool HeartbeatMember::revoking() const { return !std::ranges::includes(assigned_, held_); }

void HeartbeatMember::work() {
  if (context_.topic_ids.empty()) return later(100 * kMilli, [this] { work(); });
  send_all_fields_ = true;
  heartbeat();
}

void HeartbeatMember::reset() {
  epoch_ = 0;
  assigned_.clear();
  held_.clear();
  revocation_start_ns_.reset();
  report();
}

void HeartbeatMember::report() {
  uint64_t lease_end_ns = renewed_ns_ + kSessionTimeoutMs * kMilli;
  if (revocation_start_ns_) lease_end_ns = std::min(lease_end_ns, *revocation_start_ns_ + kRebalanceTimeoutMs * kMilli);
  model_.owners().holds(name(), held_, lease_end_ns);
}

void HeartbeatMember::pause() {
  if (!context_.producing || !world_.chance(0.01)) {
    return later(world_.latency(30 * kMilli, 800 * kMilli), [this] { act(); });
  }
  world_.count(Fault::kMemberSlept);
  later(world_.between(2, 7) * kSecond, [this] { held_.empty() ? heartbeat() : commit(); });
}

void HeartbeatMember::act() {
  if (revoking() && (!context_.producing || world_.chance(0.3))) {
    held_ = assigned_;
    report();
  }
  if (!context_.producing || epoch_ == 0) return heartbeat();
  uint64_t choice = world_.below(200);
  if (choice < 1) {
    world_.count(Fault::kMemberDied);
    reset();
    id_ = fmt::format("{}-{}", name(), ++processes_);
    return restart();
  }
  if (choice < 3) return leave();
  if (choice < 7) {
    topics_ = world_.between(1, kMaxSubscribedTopics);
    by_regex_ = world_.chance(0.3);
    wants_range_ = world_.chance(0.3);
    send_all_fields_ = true;
  } else if (choice < 40 && !held_.empty()) {
    return commit();
  }
  heartbeat();
}

proto::ConsumerGroupHeartbeatRequest HeartbeatMember::identify() const {
  proto::ConsumerGroupHeartbeatRequest request;
  request.group_id = kConsumerGroup;
  request.member_id = id_;
  request.member_epoch = epoch_;
  if (static_) request.instance_id = name();
  return request;
}

void HeartbeatMember::heartbeat() {
  proto::ConsumerGroupHeartbeatRequest request = identify();
  std::vector<std::string_view> names;
  std::string regex;
  bool all_fields = std::exchange(send_all_fields_, false) || epoch_ == 0;
  if (all_fields) {
    for (size_t topic = 0; topic < topics_; ++topic) {
      const std::string& topic_name = model_.topics()[topic].name;
      if (by_regex_) {
        regex += (regex.empty() ? "" : "|") + topic_name;
      } else {
        names.emplace_back(topic_name);
      }
    }
    request.rebalance_timeout_ms = kRebalanceTimeoutMs;
    request.subscribed_topic_names = names;
    request.subscribed_topic_regex = regex;
    request.server_assignor = wants_range_ ? "range" : "uniform";
  }
  std::vector<std::vector<int32_t>> indexes(kMaxSubscribedTopics);
  for (const PartitionId& partition : held_) indexes[partition.topic].push_back(partition.index);
  std::vector<proto::ConsumerGroupHeartbeatRequest::TopicPartitions> owned;
  for (size_t topic = 0; topic < indexes.size(); ++topic) {
    if (!indexes[topic].empty()) owned.push_back({.topic_id = context_.topic_ids[topic], .partitions = indexes[topic]});
  }
  if (all_fields || held_ != reported_) request.topic_partitions = owned;
  reported_ = held_;
  link_.call(request, kHeartbeatVersion,
             [this, sent_ns = world_.now_ns(), acknowledged = !revoking()](proto::WireReader& in) {
               proto::ConsumerGroupHeartbeatResponse response;
               if (link_.decode(in, kHeartbeatVersion, response)) on_heartbeat(response, sent_ns, acknowledged);
             });
}

void HeartbeatMember::on_heartbeat(const proto::ConsumerGroupHeartbeatResponse& response, uint64_t sent_ns,
                                   bool acknowledged) {
  if (!succeeded(response.error_code, "ConsumerGroupHeartbeat")) return;
  if (response.member_epoch < std::max(epoch_, 1)) {
    return bug(fmt::format("the member epoch has gone from {} to {}", epoch_, response.member_epoch));
  }
  epoch_ = response.member_epoch;
  if (!take_assignment(response)) return bug("the assignment has a topic that no member subscribes to");
  if (acknowledged) revocation_start_ns_.reset();
  // A heartbeat whose response was lost may have started the revocation.
  if (revoking() && !revocation_start_ns_) revocation_start_ns_ = renewed_ns_;
  renewed_ns_ = sent_ns;
  held_.insert(assigned_.begin(), assigned_.end());
  report();
  pause();
}

bool HeartbeatMember::take_assignment(const proto::ConsumerGroupHeartbeatResponse& response) {
  if (!response.assignment) return true;
  assigned_.clear();
  for (const auto& assigned : response.assignment->topic_partitions) {
    auto found = std::ranges::find(context_.topic_ids, assigned.topic_id);
    auto topic = static_cast<size_t>(found - context_.topic_ids.begin());
    if (topic >= kMaxSubscribedTopics) return false;
    for (int32_t index : assigned.partitions) assigned_.insert({.topic = topic, .index = index});
  }
  return true;
}

bool HeartbeatMember::succeeded(int16_t code, const char* api) {
  switch (static_cast<ErrorCode>(code)) {
    case ErrorCode::kNone:
      return true;
    case ErrorCode::kUnknownMemberId:
    case ErrorCode::kFencedMemberEpoch:
    case ErrorCode::kFencedInstanceId:
    case ErrorCode::kUnreleasedInstanceId:
    case ErrorCode::kGroupIdNotFound:
      model_.groups().refused();
      reset();
      pause();
      return false;
    case ErrorCode::kStaleMemberEpoch:
      heartbeat();
      return false;
    case ErrorCode::kCoordinatorLoadInProgress:
    case ErrorCode::kNotCoordinator:
    case ErrorCode::kCoordinatorNotAvailable:
      restart();
      return false;
    default:
      bug(fmt::format("{}: unexpected error {}", api, code));
      return false;
  }
}

void HeartbeatMember::leave() {
  reset();
  proto::ConsumerGroupHeartbeatRequest request = identify();
  request.member_epoch = static_ && world_.chance(0.7) ? kStaticLeaveEpoch : kLeaveEpoch;
  link_.call(request, kHeartbeatVersion, [this](proto::WireReader& in) {
    proto::ConsumerGroupHeartbeatResponse response;
    if (!link_.decode(in, kHeartbeatVersion, response) || !succeeded(response.error_code, "leaving")) return;
    id_ = fmt::format("{}-{}", name(), ++processes_);
    later(world_.latency(100 * kMilli, 4 * kSecond), [this] { heartbeat(); });
  });
}

void HeartbeatMember::commit() {
  constexpr int16_t kVersion = 9;
  PartitionId owned = *std::next(held_.begin(), static_cast<ptrdiff_t>(world_.below(held_.size())));
  proto::OffsetCommitRequest::OffsetCommitRequestPartition partition;
  partition.partition_index = owned.index;
  partition.committed_offset = context_.next_offset++;
  proto::OffsetCommitRequest::OffsetCommitRequestTopic topic;
  topic.name = model_.topics()[owned.topic].name;
  topic.partitions = {&partition, 1};
  proto::OffsetCommitRequest request;
  request.group_id = kConsumerGroup;
  request.generation_id_or_member_epoch = epoch_;
  request.member_id = id_;
  request.topics = {&topic, 1};
  std::string key = offset_name(kConsumerGroup, std::string(topic.name), owned.index);
  model_.commit_tried(key, partition.committed_offset);
  link_.call(
      request, kVersion,
      [this, key, offset = partition.committed_offset, owner = model_.owners().owner(owned)](proto::WireReader& in) {
        proto::OffsetCommitResponse response;
        if (!link_.decode(in, kVersion, response)) return;
        if (response.topics.size() != 1 || response.topics[0].partitions.size() != 1) {
          return bug("the OffsetCommit response has other partitions");
        }
        if (!succeeded(response.topics[0].partitions[0].error_code, "OffsetCommit")) return;
        model_.owners().commit_accepted(name(), owner);
        model_.commit_acked(key, offset);
        heartbeat();
      });
}

}  // namespace pelton::sim
