// ConsumerGroupHeartbeat: the only request that a member of a consumer group (KIP-848) sends about its membership.

#include "proto/messages/consumer_group_heartbeat.h"

#include "broker/api/group/pending_heartbeat.h"
#include "broker/api/services/handlers.h"
#include "broker/coordinator/consumer/consumer_groups.h"

namespace pelton::broker::consumer_group_heartbeat_api {
namespace {

class Heartbeat final
    : public group::PendingHeartbeat<proto::ConsumerGroupHeartbeatRequest, proto::ConsumerGroupHeartbeatResponse> {
 public:
  using PendingHeartbeat::PendingHeartbeat;

 private:
  modern::Status check(const CatalogSnapshot& catalog) const override {
    if (!may_describe_subscription()) return {proto::ErrorCode::kTopicAuthorizationFailed};
    return consumer_group::validate_heartbeat(body_, request_.version(), catalog.broker_config()->consumer_groups);
  }

  modern::Status apply(BrokerShard& /*here*/, group::GroupCoordinator& owner) override {
    auto make_filter = [this] { return permission_filter(request_, Operation::kDescribe, ResourceType::kTopic); };
    result_ = owner.consumer_groups().heartbeat(body_, {request_.client_id(), client_host_, make_filter});
    return result_.status;
  }

  void committed() override { respond_with_partitions(result_.member_id, result_); }

  consumer_group::HeartbeatResult result_;
};

}  // namespace

void handle(BrokerShard& here, Request& request) {
  if (const auto* body = request.decode<proto::ConsumerGroupHeartbeatRequest>())
    request.make_state<Heartbeat>(request, *body).start(here, consumer_group::is_enabled(*here.catalog));
}

}  // namespace pelton::broker::consumer_group_heartbeat_api
