// TxnOffsetCommit: adds offsets to a transaction. They take effect when the transaction's commit marker arrives.

#include "proto/messages/txn_offset_commit.h"

#include "broker/api/group/group_route.h"
#include "broker/api/group/offset_commit_state.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::txn_offset_commit_api {
namespace {

using proto::ErrorCode;
using proto::TxnOffsetCommitRequest;

constexpr int16_t kLoadInProgressFrom = 2;
constexpr int16_t kAbortableFrom = 4;
constexpr int16_t kImplicitAddFrom = 5;
constexpr int16_t kTopicIdsFrom = 6;
constexpr int16_t kConsumerGroupErrorsFrom = 6;

// Replaces the errors that a client of this version does not know.
ErrorCode for_version(ErrorCode error, int16_t version) {
  switch (error) {
    case ErrorCode::kCoordinatorLoadInProgress:
      return version >= kLoadInProgressFrom ? error : ErrorCode::kCoordinatorNotAvailable;
    case ErrorCode::kTransactionAbortable:
      return version >= kAbortableFrom ? error : ErrorCode::kInvalidTxnState;
    case ErrorCode::kGroupIdNotFound:
    case ErrorCode::kStaleMemberEpoch:
      return version >= kConsumerGroupErrorsFrom ? error : ErrorCode::kIllegalGeneration;
    default:
      return error;
  }
}

struct Committing final : OffsetCommitState<TxnOffsetCommitRequest, proto::TxnOffsetCommitResponse>,
                          coordinator::Continuation {
  using OffsetCommitState::OffsetCommitState;
  void done(ErrorCode error) override { respond(for_version(error, request().version())); }
  coordinator::Producer producer() const {
    return {.id = decoded().producer_id.value, .epoch = decoded().producer_epoch};
  }
};

ErrorCode commit(BrokerShard& here, Committing& committing) {
  const TxnOffsetCommitRequest& decoded = committing.decoded();
  auto found = here.services->groups.find(decoded.group_id);
  if (found.error != ErrorCode::kNone) return found.error;
  group::OffsetCommit commit{.version = committing.request().version(),
                             .group_id = decoded.group_id,
                             .generation = decoded.generation_id_or_member_epoch,
                             .member_id = decoded.member_id,
                             .instance_id = decoded.group_instance_id,
                             .partitions = committing.accepted(),
                             .producer = committing.producer()};
  return found.coordinator->commit_offsets(commit, committing);
}

void verify(BrokerShard& here, Request& request) {
  using Mode = group::OffsetVerifier::Mode;
  auto& committing = *static_cast<Committing*>(request.state);
  auto found = here.services->groups.find(committing.decoded().group_id);
  if (found.error != ErrorCode::kNone) return committing.done(found.error);
  Mode mode = here.config.transactions.verify_partitions ? Mode::kVerify : Mode::kSkip;
  if (request.version() >= kImplicitAddFrom) mode = Mode::kAdd;
  found.coordinator->verifier().verify(here.services->transaction_channel, committing.decoded().transactional_id,
                                       committing.producer(), mode, [&here, &committing](ErrorCode error) {
                                         if (error == ErrorCode::kNone) error = commit(here, committing);
                                         if (error != ErrorCode::kNone) committing.done(error);
                                       });
}

ErrorCode check_permissions(const Request& request, const TxnOffsetCommitRequest& decoded) {
  if (!authorize(request, Operation::kWrite, ResourceType::kTransactionalId, decoded.transactional_id)) {
    return ErrorCode::kTransactionalIdAuthorizationFailed;
  }
  bool allowed = authorize(request, Operation::kRead, ResourceType::kGroup, decoded.group_id);
  return allowed ? ErrorCode::kNone : ErrorCode::kGroupAuthorizationFailed;
}

void check(BrokerShard& here, Request& request) {
  auto& committing = *static_cast<Committing*>(request.state);
  if (!committing.check_topics(*here.catalog)) return request.continue_in_order(&check);
  const std::string_view group_id = committing.decoded().group_id;
  if (committing.accepted().empty()) return committing.done(ErrorCode::kNone);
  if (group_id.empty()) return committing.done(ErrorCode::kInvalidGroupId);
  if (!group::go_to_coordinator(here, request, group_id, &verify)) committing.done(ErrorCode::kNotCoordinator);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* decoded = request.decode<TxnOffsetCommitRequest>();
  if (decoded == nullptr) return;
  request.state = &request.make_state<Committing>(request, *decoded, request.version() >= kTopicIdsFrom,
                                                  check_permissions(request, *decoded));
  check(here, request);
}

}  // namespace pelton::broker::txn_offset_commit_api
