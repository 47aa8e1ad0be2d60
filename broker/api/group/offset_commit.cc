// OffsetCommit: answered when the offsets are on stable storage.

#include "proto/messages/offset_commit.h"

#include "broker/api/group/group_route.h"
#include "broker/api/group/offset_commit_state.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::offset_commit_api {
namespace {

using proto::ErrorCode;
using proto::OffsetCommitRequest;

constexpr int16_t kTopicIdsFrom = 10;

struct Committing final : OffsetCommitState<OffsetCommitRequest, proto::OffsetCommitResponse>,
                          coordinator::Continuation {
  using OffsetCommitState::OffsetCommitState;
  void done(ErrorCode error) override { respond(error); }
};

void commit(BrokerShard& here, Request& request) {
  auto& committing = *static_cast<Committing*>(request.state);
  const OffsetCommitRequest& decoded = committing.decoded();
  auto found = here.services->groups.find(decoded.group_id);
  if (found.error != ErrorCode::kNone) return committing.done(found.error);
  group::OffsetCommit commit{.version = request.version(),
                             .group_id = decoded.group_id,
                             .generation = decoded.generation_id_or_member_epoch,
                             .member_id = decoded.member_id,
                             .instance_id = decoded.group_instance_id,
                             .retention_ms = decoded.retention_time_ms,
                             .partitions = committing.accepted()};
  ErrorCode error = found.coordinator->commit_offsets(commit, committing);
  if (error != ErrorCode::kNone) committing.done(error);
}

void check(BrokerShard& here, Request& request) {
  auto& committing = *static_cast<Committing*>(request.state);
  if (!committing.check_topics(*here.catalog)) return request.continue_in_order(&check);
  if (committing.accepted().empty()) return committing.done(ErrorCode::kNone);
  if (!group::go_to_coordinator(here, request, committing.decoded().group_id, &commit))
    committing.done(ErrorCode::kNotCoordinator);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* decoded = request.decode<OffsetCommitRequest>();
  if (decoded == nullptr) return;
  bool allowed = authorize(request, Operation::kRead, ResourceType::kGroup, decoded->group_id);
  request.state = &request.make_state<Committing>(request, *decoded, request.version() >= kTopicIdsFrom,
                                                  allowed ? ErrorCode::kNone : ErrorCode::kGroupAuthorizationFailed);
  check(here, request);
}

}  // namespace pelton::broker::offset_commit_api
