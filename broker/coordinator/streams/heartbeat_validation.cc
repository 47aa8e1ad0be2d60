// The checks of a StreamsGroupHeartbeat request that need no state, in the order in which Apache Kafka makes them.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "broker/coordinator/streams/streams_groups.h"

namespace pelton::broker::streams_group {
namespace {

using modern::is_blank;

// These bound the work of a heartbeat, which copies its member's metadata.
constexpr size_t kMaxClientTags = 100;
constexpr size_t kMaxClientTagBytes = 1024;
// Reconciliation compares process ids for each task.
constexpr size_t kMaxProcessIdBytes = 255;

Status invalid_request(std::string message) { return {proto::ErrorCode::kInvalidRequest, std::move(message)}; }

Status check_join(const HeartbeatRequest& request) {
  if (request.rebalance_timeout_ms == -1)
    return invalid_request("RebalanceTimeoutMs must be provided in first request.");
  const std::array lists{std::pair("ActiveTasks", request.active_tasks),
                         std::pair("StandbyTasks", request.standby_tasks),
                         std::pair("WarmupTasks", request.warmup_tasks)};
  for (const auto& [name, tasks] : lists) {
    if (!tasks || !tasks->empty()) return invalid_request(fmt::format("{} must be empty when (re-)joining.", name));
  }
  if (request.topology == nullptr) return invalid_request("Topology must be non-null when (re-)joining.");
  for (const HeartbeatRequest::Subtopology& subtopology : request.topology->subtopologies) {
    if (subtopology.subtopology_id.size() > kMaxSubtopologyIdBytes) {
      return {proto::ErrorCode::kStreamsInvalidTopology,
              fmt::format("A subtopology id has more than {} bytes.", kMaxSubtopologyIdBytes)};
    }
    for (const HeartbeatRequest::TopicInfo& topic : subtopology.state_changelog_topics) {
      if (topic.partitions == 0) continue;
      return {proto::ErrorCode::kStreamsInvalidTopology,
              fmt::format("Changelog topic {:.256} must have an undefined partition count, but it is set to {}.",
                          topic.name, topic.partitions)};
    }
  }
  if (HeartbeatRequest{.topology = request.topology}.size(0) > kMaxTopologyBytes)
    return {proto::ErrorCode::kStreamsInvalidTopology, "The topology is larger than 1 MiB."};
  return {};
}

Status check_sizes(const HeartbeatRequest& request) {
  size_t longest_id = 0;
  for (const auto& tasks : {request.active_tasks, request.standby_tasks, request.warmup_tasks}) {
    size_t count = 0;
    for (const HeartbeatRequest::TaskIds& ids : tasks.value_or(std::span<HeartbeatRequest::TaskIds>())) {
      count += ids.partitions.size();
      longest_id = std::max(longest_id, ids.subtopology_id.size());
    }
    if (count > kMaxTasks) return invalid_request(fmt::format("The request has more than {} tasks.", kMaxTasks));
  }
  if (longest_id > kMaxSubtopologyIdBytes)
    return invalid_request(fmt::format("A subtopology id has more than {} bytes.", kMaxSubtopologyIdBytes));
  if (request.process_id.value_or("").size() > kMaxProcessIdBytes)
    return invalid_request(fmt::format("ProcessId has more than {} bytes.", kMaxProcessIdBytes));
  if (!request.client_tags) return {};
  auto is_long = [](const auto& tag) { return tag.key.size() + tag.value.size() > kMaxClientTagBytes; };
  if (request.client_tags->size() <= kMaxClientTags && std::ranges::none_of(*request.client_tags, is_long)) return {};
  return invalid_request(
      fmt::format("A member may have {} client tags of at most {} bytes each.", kMaxClientTags, kMaxClientTagBytes));
}

}  // namespace

Status validate_heartbeat(const HeartbeatRequest& request) {
  auto has_regex = [](const auto& subtopology) { return !subtopology.source_topic_regex.empty(); };
  if (request.topology != nullptr && std::ranges::any_of(request.topology->subtopologies, has_regex))
    return invalid_request("Regular expressions for source topics are not supported yet.");
  if (is_blank(request.member_id)) return invalid_request("MemberId can't be empty.");
  if (is_blank(request.group_id)) return invalid_request("GroupId can't be empty.");
  if (is_blank(request.instance_id)) return invalid_request("InstanceId can't be empty.");
  if (is_blank(request.rack_id)) return invalid_request("RackId can't be empty.");
  const int32_t epoch = request.member_epoch;
  if (epoch == kJoinEpoch) {
    if (Status status = check_join(request); !status.ok()) return status;
  }
  if (epoch == kStaticLeaveEpoch && !request.instance_id) return invalid_request("InstanceId can't be null.");
  if (epoch < kStaticLeaveEpoch)
    return invalid_request(fmt::format("MemberEpoch is {}, but must be greater than or equal to -2.", epoch));
  const bool reports_tasks = request.active_tasks.has_value();
  if (request.standby_tasks.has_value() != reports_tasks || request.warmup_tasks.has_value() != reports_tasks)
    return invalid_request("If one task-type is non-null, all must be non-null.");
  if (epoch != kJoinEpoch && request.topology != nullptr)
    return invalid_request("Topology can only be provided when (re-)joining.");
  return check_sizes(request);
}

}  // namespace pelton::broker::streams_group
