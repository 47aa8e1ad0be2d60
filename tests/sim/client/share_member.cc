#include "tests/sim/client/share_member.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "proto/messages/describe_share_group_offsets.h"

namespace pelton::sim {
namespace {

constexpr int32_t kShareLeaveEpoch = -1;

}  // namespace

ShareMember::ShareMember(Context& context, const std::string& name, const ShareGroupSpec& group,
                         const ShareTopics& topics)
    : Client(context, name), group_(group), topics_(topics), id_(name) {}

void ShareMember::become_new_member() {
  id_ = fmt::format("{}-{}", name(), ++processes_);
  epoch_ = 0;
  assigned_.clear();
}

void ShareMember::pause() {
  bool sleeps = context_.producing && world_.chance(0.01);
  uint64_t pause_ns = sleeps ? (kSessionTimeoutMs + 200) * kMilli : world_.between(100 * kMilli, 700 * kMilli);
  later(pause_ns, [this] { act(); });
}

void ShareMember::act() {
  uint64_t choice = world_.below(100);
  if (epoch_ == 0) return heartbeat();
  if (choice < 15) return describe_offsets();
  if (context_.producing && choice == 15) become_new_member();
  if (context_.producing && choice == 16) epoch_ = kShareLeaveEpoch;
  heartbeat();
}

void ShareMember::heartbeat() {
  constexpr int16_t kShareHeartbeatVersion = 1;
  std::vector<std::string_view> names;
  names.reserve(group_.topics.size());
  for (const ShareTopicSpec& topic : group_.topics) names.emplace_back(topic.name);
  proto::ShareGroupHeartbeatRequest request{.group_id = group_.id, .member_id = id_, .member_epoch = epoch_};
  if (epoch_ == 0 || response_lost_) request.subscribed_topic_names = names;
  response_lost_ = true;
  auto on_response = [this](proto::WireReader& in) {
    proto::ShareGroupHeartbeatResponse response;
    if (link_.decode(in, kShareHeartbeatVersion, response)) on_heartbeat(response);
  };
  link_.call(request, kShareHeartbeatVersion, on_response, kShareRequestTimeoutNs);
}

void ShareMember::on_heartbeat(const proto::ShareGroupHeartbeatResponse& response) {
  switch (static_cast<proto::ErrorCode>(response.error_code)) {
    case proto::ErrorCode::kNone:
      break;
    case proto::ErrorCode::kUnknownMemberId:
    case proto::ErrorCode::kFencedMemberEpoch:
    case proto::ErrorCode::kGroupIdNotFound:
      epoch_ = 0;
      assigned_.clear();
      return pause();
    case proto::ErrorCode::kCoordinatorLoadInProgress:
    case proto::ErrorCode::kNotCoordinator:
    case proto::ErrorCode::kCoordinatorNotAvailable:
      return restart();
    default:
      return bug(fmt::format("ShareGroupHeartbeat: unexpected error {}", response.error_code));
  }
  response_lost_ = false;
  if (epoch_ == kShareLeaveEpoch) {
    become_new_member();
    return pause();
  }
  if (response.member_epoch < std::max(epoch_, 1)) {
    return bug(fmt::format("the member epoch has gone from {} to {}", epoch_, response.member_epoch));
  }
  epoch_ = response.member_epoch;
  if (response.assignment != nullptr) {
    assigned_.clear();
    for (const auto& topic : response.assignment->topic_partitions) {
      for (int32_t index : topic.partitions) assigned_.emplace(topic.topic_id, index);
    }
  }
  pause();
}

void ShareMember::describe_offsets() {
  constexpr int16_t kVersionWithLag = 1;
  proto::DescribeShareGroupOffsetsRequest::DescribeShareGroupOffsetsRequestGroup group{.group_id = group_.id,
                                                                                       .topics = std::nullopt};
  auto on_response = [this](proto::WireReader& in) {
    proto::DescribeShareGroupOffsetsResponse response;
    if (!link_.decode(in, kVersionWithLag, response)) return;
    if (response.groups.size() != 1) return bug("the DescribeShareGroupOffsets response has other groups");
    for (const auto& topic : response.groups[0].topics) {
      for (const auto& described : topic.partitions) {
        auto partition = topics_.find(group_, topic.topic_id, described.partition_index);
        if (partition && described.error_code == 0)
          model_.shares().saw_start_offset(*partition, described.start_offset);
      }
    }
    heartbeat();
  };
  link_.call(proto::DescribeShareGroupOffsetsRequest{.groups = {&group, 1}}, kVersionWithLag, on_response,
             kShareRequestTimeoutNs);
}

}  // namespace pelton::sim
