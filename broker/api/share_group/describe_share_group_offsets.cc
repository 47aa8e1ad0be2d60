// DescribeShareGroupOffsets: the start offsets and the lag of share partitions. Only a group for which the request
// lists no topics needs its group coordinator, which knows the initialized partitions.

#include "proto/messages/describe_share_group_offsets.h"

#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/api/group/error_response.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/api/share_group/lag_reader.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/group/group_walk.h"
#include "broker/core/metadata/group_settings.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::describe_share_group_offsets_api {
namespace {

using proto::ErrorCode;
using Body = proto::DescribeShareGroupOffsetsRequest;
using Response = proto::DescribeShareGroupOffsetsResponse;
using GroupResult = Response::DescribeShareGroupOffsetsResponseGroup;
using TopicResult = Response::DescribeShareGroupOffsetsResponseTopic;
using PartitionResult = Response::DescribeShareGroupOffsetsResponsePartition;
using group::set_error;

// The approximate memory that a partition takes in the response and while its lag is read.
constexpr size_t kPartitionBytes = 320;

// The result says that the partitions have no start offset.
TopicResult empty_result(proto::Arena& arena, std::string_view name, std::span<const int32_t> partitions) {
  TopicResult topic{.topic_name = name, .partitions = arena.array<PartitionResult>(partitions.size())};
  for (size_t i = 0; i < partitions.size(); ++i)
    topic.partitions[i] = {.partition_index = partitions[i], .start_offset = -1};
  return topic;
}

std::span<TopicResult> requested_topics(BrokerShard& here, Request& request,
                                        std::span<const Body::DescribeShareGroupOffsetsRequestTopic> topics) {
  auto results = request.arena().array<TopicResult>(topics.size());
  for (size_t i = 0; i < topics.size(); ++i) {
    TopicResult& topic = results[i] = empty_result(request.arena(), topics[i].topic_name, topics[i].partitions);
    if (!authorize(request, Operation::kDescribe, ResourceType::kTopic, topic.topic_name)) {
      for (PartitionResult& partition : topic.partitions)
        set_error(partition, ErrorCode::kTopicAuthorizationFailed, group::kTopicDeniedMessage);
    } else if (const TopicInfo* info = here.catalog->find(topic.topic_name)) {
      topic.topic_id = info->id;
    }
  }
  return results;
}

class OffsetsWalk final : public group::GroupWalk {
 public:
  OffsetsWalk(Request& its_request, std::span<GroupResult> groups) : GroupWalk(its_request), groups_(groups) {
    may_be_large();
  }

  // Counts the topics that the request lists. No visit covers their memory.
  void add_listed(std::span<const TopicResult> topics) {
    for (const TopicResult& topic : topics) listed_bytes_ += topic.partitions.size() * kPartitionBytes;
  }

 private:
  Step visit(BrokerShard& here, Item& item, WorkStep& step) override {
    GroupResult& result = groups_[item.index()];
    auto found = here.services->groups.find_loaded(result.group_id);
    if (found.error != ErrorCode::kNone || full_) {
      set_error(result, full_ ? ErrorCode::kInvalidRequest : found.error);
      return Step::kDone;
    }
    if (waits_for_group(found.coordinator->tasks(), result.group_id, item)) return Step::kWait;
    const share_group::Group* group = found.coordinator->share_groups().find(result.group_id);
    if (group == nullptr) return Step::kDone;
    const share_group::StateTopics& topics = group->state_partitions().initialized;
    size_t bytes = 0;
    for (const auto& [id, topic] : topics) bytes += topic.name.size() + (1 + topic.partitions.size()) * kPartitionBytes;
    if (its_answer().must_begin(bytes)) return Step::kTooLarge;
    full_ = !its_answer().has_room(bytes);
    if (full_) {
      set_error(result, ErrorCode::kInvalidRequest);
    } else {
      grow(bytes);
      step.add_cost(cost_of(bytes));
      result.topics = visible_topics(*here.catalog, topics);
    }
    return Step::kDone;
  }

  std::span<TopicResult> visible_topics(const CatalogSnapshot& catalog, const share_group::StateTopics& topics) {
    proto::Arena& arena = request().arena();
    auto results = arena.array<TopicResult>(topics.size());
    size_t count = 0;
    for (const auto& [id, topic] : topics) {
      const TopicInfo* info = catalog.find(id);
      if (info == nullptr || !authorize_quietly(request(), Operation::kDescribe, ResourceType::kTopic, info->name))
        continue;
      results[count] = empty_result(arena, arena.copy(std::string_view(info->name)), topic.partitions);
      results[count++].topic_id = id;
    }
    return results.first(count);
  }

  void finish() override {
    if (queues_for(listed_bytes_)) return;
    BrokerShard& here = request().here();
    std::vector<std::string> group_ids;
    std::vector<share_group::PartitionLag> queries;
    for (const GroupResult& group : groups_) {
      for (const TopicResult& topic : group.topics) {
        const TopicInfo* info = here.catalog->find(topic.topic_id);
        for (PartitionResult& partition : topic.partitions) {
          if (info == nullptr || info->partition(partition.partition_index) == nullptr) continue;
          queries.push_back({group_ids.size(), topic.topic_id, partition.partition_index});
          queried_.push_back(&partition);
        }
      }
      group_ids.emplace_back(group.group_id);
    }
    here.services->share_lag.read(std::move(group_ids), std::move(queries),
                                  [this](const std::vector<share_group::PartitionLag>& lags) { respond(lags); });
  }

  void respond(const std::vector<share_group::PartitionLag>& lags) {
    for (size_t i = 0; i < lags.size(); ++i) {
      *queried_[i] = {.partition_index = lags[i].partition,
                      .start_offset = lags[i].start_offset,
                      .leader_epoch = lags[i].leader_epoch,
                      .lag = lags[i].lag,
                      .error_code = proto::wire(lags[i].error)};
    }
    request().respond_large(Response{.groups = groups_});
  }

  std::span<GroupResult> groups_;
  std::vector<PartitionResult*> queried_;
  size_t listed_bytes_ = 0;
  bool full_ = false;  // The response has no room for another group.
};

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<Body>();
  if (body == nullptr) return;
  auto groups = request.arena().array<GroupResult>(body->groups.size());
  auto& walk = request.make_state<OffsetsWalk>(request, groups);
  walk.expect(groups.size());
  const bool enabled = share_groups_enabled(*here.catalog);
  for (size_t i = 0; i < groups.size(); ++i) {
    GroupResult& group = groups[i];
    group.group_id = body->groups[i].group_id;
    if (!enabled) {
      set_error(group, ErrorCode::kUnsupportedVersion);
    } else if (!authorize(request, Operation::kDescribe, ResourceType::kGroup, group.group_id)) {
      set_error(group, ErrorCode::kGroupAuthorizationFailed);
    } else if (const auto& topics = body->groups[i].topics) {
      group.topics = requested_topics(here, request, *topics);
      walk.add_listed(group.topics);
    } else if (!walk.add(here, i, group.group_id)) {
      set_error(group, ErrorCode::kNotCoordinator);
    }
  }
  walk.start(here);
}

}  // namespace pelton::broker::describe_share_group_offsets_api
