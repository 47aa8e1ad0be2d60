// The common part of ConsumerGroupHeartbeat, ShareGroupHeartbeat and StreamsGroupHeartbeat. It is the state of its
// request. The response is sent when the group's records are committed, so no member acts on a state that a crash can
// undo.
#pragma once

#include <string_view>
#include <vector>

#include "broker/api/group/error_response.h"
#include "broker/api/group/group_route.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/client_host.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/modern/protocol_helpers.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::group {

template <class Body, class Response>
class PendingHeartbeat : public coordinator::Continuation {
 public:
  PendingHeartbeat(Request& request, const Body& body)
      : request_(request), body_(body), client_host_(client_host(request)) {}

  // `enabled` is true if the broker serves this type of group.
  void start(BrokerShard& here, bool enabled) {
    if (!enabled) return fail({proto::ErrorCode::kUnsupportedVersion});
    if (!authorize(request_, Operation::kRead, ResourceType::kGroup, body_.group_id))
      return fail({proto::ErrorCode::kGroupAuthorizationFailed});
    if (const modern::Status status = check(*here.catalog); !status.ok()) return fail(status);
    const Request::Continue next = request_.continuation([this](BrokerShard& there, Request&) { run(there); });
    // Even a small heartbeat may reconcile thousands of partitions, or hash thousands of topics.
    if (!go_to_coordinator(here, request_, body_.group_id, next, WorkBudget::kExpensive))
      fail({proto::ErrorCode::kNotCoordinator});
  }

 protected:
  ~PendingHeartbeat() = default;

  // Authorizes the topics and validates the fields, on the shard of the connection.
  virtual modern::Status check(const CatalogSnapshot& catalog) const = 0;
  // These two run on the coordinator's shard.
  virtual modern::Status apply(BrokerShard& here, GroupCoordinator& owner) = 0;
  virtual void committed() = 0;

  // Only consumer and share groups have these two steps.
  bool may_describe_subscription() const {
    if (!body_.subscribed_topic_names) return true;
    for (std::string_view topic : *body_.subscribed_topic_names) {
      if (!authorize(request_, Operation::kDescribe, ResourceType::kTopic, topic)) return false;
    }
    return true;
  }

  void respond_with_partitions(std::string_view member_id, auto& result) {
    Response response{.member_id = member_id,
                      .member_epoch = result.member_epoch,
                      .heartbeat_interval_ms = result.heartbeat_interval_ms};
    std::vector<typename Response::TopicPartitions> topics;
    typename Response::Assignment assignment;
    if (result.assignment) {
      topics.reserve(result.assignment->size());
      for (auto& topic : *result.assignment) topics.push_back({topic.topic_id, topic.partitions});
      assignment.topic_partitions = topics;
      response.assignment = &assignment;
    }
    request_.respond(response);
  }

  Request& request_;
  const Body& body_;
  std::string_view client_host_;

 private:
  void run(BrokerShard& here) {
    auto found = here.services->groups.find_loaded(body_.group_id);
    if (found.error != proto::ErrorCode::kNone) return fail({found.error});
    if (const modern::Status status = apply(here, *found.coordinator); !status.ok()) return fail(status);
    found.writer->after_commit(found.coordinator->last_group_change(body_.group_id), *this);
  }

  void done(proto::ErrorCode error) final {
    if (error != proto::ErrorCode::kNone) return fail({error});
    committed();
  }

  void fail(const modern::Status& status) { respond_error<Response>(request_, status.error, status.message); }
};

}  // namespace pelton::broker::group
