// DeleteShareGroupOffsets: deletes the state that an empty share group has for whole topics.

#include "proto/messages/delete_share_group_offsets.h"

#include <map>
#include <set>
#include <span>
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

namespace pelton::broker::delete_share_group_offsets_api {
namespace {

using proto::ErrorCode;
using Body = proto::DeleteShareGroupOffsetsRequest;
using Response = proto::DeleteShareGroupOffsetsResponse;
using TopicResult = Response::DeleteShareGroupOffsetsResponseTopic;
using group::respond_error;
using group::set_error;
using share_group::PartitionCall;

constinit EventKind deleted_event{"share_offsets_deleted", "Deleted the state of topics in a share group"};

class Deletion final : public coordinator::Continuation {
 public:
  Deletion(Request& request, const Body& body) : request_(request), body_(body) {}

  void run(BrokerShard& here) {
    auto found = here.services->groups.find(body_.group_id);
    if (found.error != ErrorCode::kNone) return done(found.error);
    share_group::ShareGroups& groups = found.coordinator->share_groups();
    const share_group::Group* group = groups.find(body_.group_id);
    topics_ = request_.arena().array<TopicResult>(body_.topics.size());
    std::set<Uuid> ids;
    for (size_t i = 0; i < topics_.size(); ++i) {
      TopicResult& topic = topics_[i] = {.topic_name = body_.topics[i].topic_name};
      const TopicInfo* info = here.catalog->find(topic.topic_name);
      if (!authorize(request_, Operation::kRead, ResourceType::kTopic, topic.topic_name)) {
        set_error(topic, ErrorCode::kTopicAuthorizationFailed, group::kTopicDeniedMessage);
      } else if (info == nullptr) {
        set_error(topic, ErrorCode::kUnknownTopicOrPartition, group::kUnknownPartitionMessage);
      } else if (group == nullptr || !group->state_partitions().has_topic(info->id)) {
        set_error(topic, ErrorCode::kUnknownTopicOrPartition, "There is no offset information to delete.");
      } else {
        topic.topic_id = info->id;
        ids.insert(info->id);
      }
    }
    deleted_ = ids.size();
    groups.delete_state(
        body_.group_id, std::vector(ids.begin(), ids.end()),
        [this, writer = found.writer](const share_group::Status& status, std::span<const PartitionCall> calls) {
          if (!status.ok()) return respond_error<Response>(request_, status.error, status.message);
          note_failures(calls);
          writer->after_pending(*this);
        });
  }

  void done(ErrorCode error) override {
    if (error != ErrorCode::kNone) return respond_error<Response>(request_, error);
    if (deleted_ > 0 && deleted_event.admit())
      log_event_of(&request_, deleted_event, {{"group", body_.group_id}, {"topics", deleted_}});
    request_.respond(Response{.responses = topics_});
  }

 private:
  void note_failures(std::span<const PartitionCall> calls) {
    std::map<Uuid, const share::StateResult*> failures;
    for (const PartitionCall& call : calls) {
      if (call.result.error != ErrorCode::kNone) failures.try_emplace(call.topic_id, &call.result);
    }
    deleted_ -= failures.size();
    for (TopicResult& topic : topics_) {
      if (auto failure = failures.find(topic.topic_id); failure != failures.end())
        set_error(topic, failure->second->error, request_.arena().copy(std::string_view(failure->second->message)));
    }
  }

  Request& request_;
  const Body& body_;
  std::span<TopicResult> topics_;
  size_t deleted_ = 0;
};

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<Body>();
  if (body == nullptr) return;
  if (!share_groups_enabled(*here.catalog)) return respond_error<Response>(request, ErrorCode::kUnsupportedVersion);
  if (!authorize(request, Operation::kDelete, ResourceType::kGroup, body->group_id))
    return respond_error<Response>(request, ErrorCode::kGroupAuthorizationFailed, "Group authorization failed.");
  if (body->group_id.empty())
    return respond_error<Response>(request, ErrorCode::kInvalidGroupId, "The group id is empty.");
  request.state = &request.make_state<Deletion>(request, *body);
  auto run = [](BrokerShard& there, Request& routed) { static_cast<Deletion*>(routed.state)->run(there); };
  if (!group::go_to_coordinator(here, request, body->group_id, run))
    respond_error<Response>(request, ErrorCode::kNotCoordinator);
}

}  // namespace pelton::broker::delete_share_group_offsets_api
