// ShareGroupHeartbeat: the only request that a member of a share group (KIP-932) sends about its membership.

#include "proto/messages/share_group_heartbeat.h"

#include "broker/api/group/pending_heartbeat.h"
#include "broker/api/services/handlers.h"
#include "broker/core/metadata/group_settings.h"

namespace pelton::broker::share_group_heartbeat_api {
namespace {

class Heartbeat final
    : public group::PendingHeartbeat<proto::ShareGroupHeartbeatRequest, proto::ShareGroupHeartbeatResponse> {
 public:
  using PendingHeartbeat::PendingHeartbeat;

 private:
  modern::Status check(const CatalogSnapshot& /*catalog*/) const override {
    if (!may_describe_subscription()) return {proto::ErrorCode::kTopicAuthorizationFailed};
    return share_group::validate_heartbeat(body_);
  }

  modern::Status apply(BrokerShard& /*here*/, group::GroupCoordinator& owner) override {
    result_ = owner.share_groups().heartbeat(body_, {request_.client_id(), client_host_});
    return result_.status;
  }

  void committed() override { respond_with_partitions(body_.member_id, result_); }

  share_group::HeartbeatResult result_;
};

}  // namespace

void handle(BrokerShard& here, Request& request) {
  if (const auto* body = request.decode<proto::ShareGroupHeartbeatRequest>())
    request.make_state<Heartbeat>(request, *body).start(here, share_groups_enabled(*here.catalog));
}

}  // namespace pelton::broker::share_group_heartbeat_api
