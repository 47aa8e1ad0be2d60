// ShareAcknowledge: applies acknowledgements, and responds when the share coordinator has stored them.

#include "proto/messages/share_acknowledge.h"

#include <algorithm>

#include "broker/api/services/handlers.h"
#include "broker/api/share/share_request.h"

namespace pelton::broker::share_acknowledge_api {
namespace {

using proto::ErrorCode;
using proto::ShareAcknowledgeResponse;
using share::ShareRequest;

void respond(BrokerShard& here, Request& request) {
  share::finish_closing(here, request);
  const auto slots = ShareRequest::of(request).acknowledged;
  share::ResponseTopics<ShareAcknowledgeResponse> topics(here, request, slots.size());
  // As in Apache Kafka, partitions without acknowledgements are listed only beside others that reached their shard.
  const bool lists_all = std::ranges::any_of(slots, [](const auto& slot) { return slot.shard != kNoShard; });
  for (const share::AcknowledgeSlot& slot : slots) {
    if (!lists_all && slot.error == ErrorCode::kNone) continue;
    auto& data = topics.add(slot.id());
    data.error_code = proto::wire(slot.error);
    data.error_message = share::acknowledge_error_message(slot.error);
    topics.add_leader(slot.id(), slot.error, data);
  }
  topics.respond();
}

void after_session(BrokerShard& here, Request& request) {
  const ErrorCode error = ShareRequest::of(request).session_error;
  if (error != ErrorCode::kNone) return request.respond_error<ShareAcknowledgeResponse>(error);
  share::acknowledge(here, request, &respond);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<proto::ShareAcknowledgeRequest>();
  if (asked == nullptr) return;
  auto& state = request.make_state<ShareRequest>();
  ErrorCode error = share::begin_share_request(here, request, *asked, state);
  // Only ShareFetch opens a session.
  if (error == ErrorCode::kNone && state.epoch == share::kOpenSessionEpoch)
    error = ErrorCode::kInvalidShareSessionEpoch;
  if (error != ErrorCode::kNone) return request.respond_error<ShareAcknowledgeResponse>(error);
  share::read_acknowledgements(request, *asked);
  share::enter_session(here, request, nullptr, &after_session);
}

}  // namespace pelton::broker::share_acknowledge_api
