// AlterShareGroupOffsets: replaces the state of share partitions by a new start offset. The group must be empty.

#include "proto/messages/alter_share_group_offsets.h"

#include <map>
#include <span>
#include <utility>
#include <vector>

#include "broker/api/group/error_response.h"
#include "broker/api/group/group_route.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/metadata/group_settings.h"
#include "broker/core/request/request_events.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::alter_share_group_offsets_api {
namespace {

using proto::ErrorCode;
using Body = proto::AlterShareGroupOffsetsRequest;
using Response = proto::AlterShareGroupOffsetsResponse;
using TopicResult = Response::AlterShareGroupOffsetsResponseTopic;
using PartitionResult = Response::AlterShareGroupOffsetsResponsePartition;
using group::respond_error;
using group::set_error;
using share_group::PartitionCall;

constinit EventKind altered_event{"share_offsets_altered", "Set start offsets of a share group"};

class Alteration final : public coordinator::Continuation {
 public:
  Alteration(Request& request, const Body& body) : request_(request), body_(body) {}

  void run(BrokerShard& here) {
    auto found = here.services->groups.find(body_.group_id);
    if (found.error != ErrorCode::kNone) return done(found.error);
    topics_ = request_.arena().array<TopicResult>(body_.topics.size());
    for (size_t i = 0; i < topics_.size(); ++i) topics_[i] = check_topic(*here.catalog, body_.topics[i]);
    std::vector<PartitionCall> calls;
    calls.reserve(changes_.size());
    for (const auto& [key, change] : changes_)
      calls.push_back({.topic_id = key.first, .partition = key.second, .start_offset = change.start_offset});
    found.coordinator->share_groups().alter_offsets(
        body_.group_id, std::move(calls),
        [this, writer = found.writer](const share_group::Status& status, std::span<const PartitionCall> ended) {
          if (!status.ok()) return respond_error<Response>(request_, status.error, status.message);
          for (const PartitionCall& call : ended) note_result(call);
          writer->after_pending(*this);
        });
  }

  void done(ErrorCode error) override {
    if (error != ErrorCode::kNone) return respond_error<Response>(request_, error);
    if (altered_ > 0 && altered_event.admit())
      log_event_of(&request_, altered_event, {{"group", body_.group_id}, {"partitions", altered_}});
    request_.respond_large(Response{.responses = topics_});
  }

 private:
  // If the request names a partition several times, the last start offset counts.
  struct Change {
    int64_t start_offset = -1;
    std::vector<PartitionResult*> results;
  };

  TopicResult check_topic(const CatalogSnapshot& catalog, const Body::AlterShareGroupOffsetsRequestTopic& topic) {
    const bool allowed = authorize(request_, Operation::kRead, ResourceType::kTopic, topic.topic_name);
    const TopicInfo* info = allowed ? catalog.find(topic.topic_name) : nullptr;
    TopicResult result{topic.topic_name, info != nullptr ? info->id : Uuid{},
                       request_.arena().array<PartitionResult>(topic.partitions.size())};
    for (size_t i = 0; i < topic.partitions.size(); ++i) {
      const auto [index, start_offset] = topic.partitions[i];
      PartitionResult& partition = result.partitions[i] = {.partition_index = index};
      if (!allowed) {
        set_error(partition, ErrorCode::kTopicAuthorizationFailed, group::kTopicDeniedMessage);
      } else if (info == nullptr || info->partition(index) == nullptr) {
        set_error(partition, ErrorCode::kUnknownTopicOrPartition, group::kUnknownPartitionMessage);
      } else if (start_offset < -1) {
        set_error(partition, ErrorCode::kInvalidRequest, "The start offset must be at least -1.");
      } else {
        Change& change = changes_[{info->id, index}];
        change.start_offset = start_offset;
        change.results.push_back(&partition);
      }
    }
    return result;
  }

  void note_result(const PartitionCall& call) {
    if (call.result.error == ErrorCode::kNone) {
      ++altered_;
      return;
    }
    const std::string_view message = request_.arena().copy(std::string_view(call.result.message));
    for (PartitionResult* result : changes_[{call.topic_id, call.partition}].results)
      set_error(*result, call.result.error, message);
  }

  Request& request_;
  const Body& body_;
  std::span<TopicResult> topics_;
  std::map<std::pair<Uuid, int32_t>, Change> changes_;
  size_t altered_ = 0;
};

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<Body>();
  if (body == nullptr) return;
  if (!share_groups_enabled(*here.catalog)) return respond_error<Response>(request, ErrorCode::kUnsupportedVersion);
  if (!authorize(request, Operation::kRead, ResourceType::kGroup, body->group_id))
    return respond_error<Response>(request, ErrorCode::kGroupAuthorizationFailed, "Group authorization failed.");
  if (body->group_id.empty())
    return respond_error<Response>(request, ErrorCode::kInvalidGroupId, "The group id is empty.");
  request.state = &request.make_state<Alteration>(request, *body);
  auto run = [](BrokerShard& there, Request& routed) { static_cast<Alteration*>(routed.state)->run(there); };
  if (!group::go_to_coordinator(here, request, body->group_id, run))
    respond_error<Response>(request, ErrorCode::kNotCoordinator);
}

}  // namespace pelton::broker::alter_share_group_offsets_api
