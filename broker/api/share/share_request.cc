#include "broker/api/share/share_request.h"

#include "broker/api/services/services.h"
#include "broker/core/metadata/group_settings.h"
#include "broker/data/share/share_partition.h"
#include "broker/data/share/share_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::share {

using proto::ErrorCode;

namespace {

constexpr size_t kMaxShareMemberIdBytes = 36;

void apply_session_epoch(BrokerShard& here, Request& request, ShareRequest& state) {
  ShareSessions& sessions = here.services->shares.sessions();
  state.lock_duration_ms = sessions.lock_duration_ms(*state.session);
  if (state.epoch == kOpenSessionEpoch || state.epoch == kCloseSessionEpoch) return sessions.end(*state.session);
  if (!state.session->advance(state.epoch)) {
    state.session_error = ErrorCode::kInvalidShareSessionEpoch;
  } else if (state.at_session != nullptr) {
    state.at_session(here, request);
  }
}

void search_share_session(BrokerShard& here, Request& request) {
  ShareRequest& state = ShareRequest::of(request);
  state.session = here.services->shares.sessions().find(state.group_id, state.member_id);
  const auto next = static_cast<ShardId>((here.shard.id() + 1) % here.shard.count());
  if (state.session) {
    apply_session_epoch(here, request, state);
  } else if (next != request.home()) {
    return request.hop(next, &search_share_session);
  } else if (state.epoch != kOpenSessionEpoch) {
    state.session_error = ErrorCode::kShareSessionNotFound;
  }
  if (here.shard.id() != request.home()) return request.hop(request.home(), state.after_session);
  state.after_session(here, request);
}

bool acknowledge_slot(BrokerShard& here, AcknowledgeSlot& slot) {
  slot.error = check_share_leader(here, here.partitions->find(slot.topic_id, slot.index), slot.topic_id);
  if (slot.error != ErrorCode::kNone) return true;
  SharePartition* partition = here.services->shares.find(slot.request->group_id, slot.id());
  if (partition == nullptr) {
    slot.error = ErrorCode::kUnknownTopicOrPartition;
    return true;
  }
  auto result = partition->acknowledge(slot.request->session->owner, slot.acknowledgements, [&slot](ErrorCode error) {
    slot.error = error;
    FanOut<AcknowledgeSlot>::finish(slot);
  });
  if (result) slot.error = *result;
  if (!result && slot.request->reports_applied) FanOut<AcknowledgeSlot>::release(slot);
  return result.has_value();
}

// A response has one result for each partition, so a partition that the request repeats is invalid.
std::span<AcknowledgeSlot> without_repetitions(std::span<AcknowledgeSlot> slots) {
  std::ranges::sort(slots, {}, &AcknowledgeSlot::id);
  size_t count = 0;
  for (const AcknowledgeSlot& slot : slots) {
    if (count > 0 && slots[count - 1].id() == slot.id()) {
      slots[count - 1].error = ErrorCode::kInvalidRequest;
    } else {
      slots[count++] = slot;
    }
  }
  return slots.first(count);
}

}  // namespace

ErrorCode check_share_request(BrokerShard& here, Request& request, std::optional<std::string_view> group_id,
                              std::optional<std::string_view> member_id) {
  if (!share_groups_enabled(*here.catalog)) return ErrorCode::kUnsupportedVersion;
  // The key of a state record cannot hold a longer group id.
  if (!group_id || group_id->size() > INT16_MAX) return ErrorCode::kInvalidRequest;
  if (!authorize(request, Operation::kRead, ResourceType::kGroup, *group_id))
    return ErrorCode::kGroupAuthorizationFailed;
  const bool valid = member_id && !member_id->empty() && member_id->size() <= kMaxShareMemberIdBytes;
  return valid ? ErrorCode::kNone : ErrorCode::kInvalidRequest;
}

void enter_session(BrokerShard& here, Request& request, Request::Continue at_session, Request::Continue then) {
  ShareRequest& state = ShareRequest::of(request);
  state.at_session = at_session;
  state.after_session = then;
  // A fetch of the same session that still waits would delay the response.
  if (state.epoch == kCloseSessionEpoch) Connection::of(request).end_waits();
  search_share_session(here, request);
}

Result<ShardId, ErrorCode> PartitionLocator::locate(const PartitionId& id) {
  if (topic_ == nullptr || topic_->id != id.topic_id) {
    topic_ = here_.catalog->find(id.topic_id);
    if (topic_ == nullptr) return std::unexpected(ErrorCode::kUnknownTopicId);
    allowed_ = authorize(request_, Operation::kRead, ResourceType::kTopic, topic_->name);
  }
  if (!allowed_) return std::unexpected(ErrorCode::kTopicAuthorizationFailed);
  const PartitionInfo* partition = topic_->partition(id.index);
  if (partition == nullptr) return std::unexpected(ErrorCode::kUnknownTopicOrPartition);
  return partition->shard;
}

void acknowledge(BrokerShard& here, Request& request, Request::Continue done, Request::Continue applied) {
  ShareRequest& state = ShareRequest::of(request);
  state.reports_applied = applied != nullptr;
  state.acknowledged = without_repetitions(state.acknowledged);
  PartitionLocator locator(here, request);
  for (AcknowledgeSlot& slot : state.acknowledged) {
    slot.request = &state;
    const auto shard = locator.locate(slot.id());
    if (!is_well_formed(slot.acknowledgements, state.may_renew)) slot.error = ErrorCode::kInvalidRequest;
    if (!shard && (slot.error == ErrorCode::kNone || shard.error() == ErrorCode::kUnknownTopicId))
      slot.error = shard.error();
    if (slot.error == ErrorCode::kNone && !slot.acknowledgements.empty()) slot.shard = *shard;
  }
  request.make_state<FanOut<AcknowledgeSlot>>(here, request, &acknowledge_slot, done, applied)
      .start(state.acknowledged);
}

void finish_closing(BrokerShard& here, Request& request) {
  const ShareRequest& state = ShareRequest::of(request);
  if (state.epoch != kCloseSessionEpoch) return;
  // An earlier fetch on this connection may have acquired records that it will not send. Releasing those would count an
  // attempt, so that fetch releases the locks after it has undone its acquisition.
  if (--state.session->users == 0 || Connection::of(request).is_next(request))
    here.services->shares.release_locks(*state.session);
}

std::optional<std::string_view> acknowledge_error_message(ErrorCode error) {
  if (error == ErrorCode::kInvalidRequest) return "The acknowledgements are malformed or name undelivered records.";
  if (error != ErrorCode::kInvalidRecordState) return std::nullopt;
  return "The member holds no lock on some of the records, or the group does not allow renewing locks.";
}

}  // namespace pelton::broker::share
