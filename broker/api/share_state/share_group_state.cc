// The five APIs through which other brokers call this broker's share coordinators. They differ only in their fields.

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/share_state/state_fields.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"
#include "proto/messages/delete_share_group_state.h"
#include "proto/messages/initialize_share_group_state.h"
#include "proto/messages/read_share_group_state.h"
#include "proto/messages/read_share_group_state_summary.h"
#include "proto/messages/write_share_group_state.h"

namespace pelton::broker::share_group_state_api {
namespace {

using proto::ErrorCode;
using share::StateOperation;
using share::StateResult;

// A call holds less memory than this, besides its group id and its batches.
constexpr size_t kBytesPerCall = 1024;

// It collects one result for each partition, even if the request names a partition several times.
template <class Response>
struct Results {
  explicit Results(Request& its_request) : request(its_request) {}

  void finish_one() {
    if (--pending > 0) return;
    proto::Arena& arena = request.arena();
    Response response;
    response.results = share_state::group_by_topic<share_state::ElementOf<decltype(response.results)>>(
        by_partition, arena, [&arena](auto& row, const StateResult& result) {
          row.error_code = proto::wire(result.error);
          if (result.error != ErrorCode::kNone) {
            row.error_message = result.message.empty() ? proto::name(result.error) : std::string_view(result.message);
          } else if (arena.used() + result.state.batches.size() * sizeof(share::StateBatch) > kMaxEncodedBytes) {
            row.error_code = proto::wire(ErrorCode::kCoordinatorNotAvailable);
            row.error_message = "The response is too large.";
          } else {
            share_state::write_fields(result.state, arena, row);
          }
        });
    request.respond(response);
  }

  Request& request;
  std::map<std::pair<Uuid, int32_t>, StateResult> by_partition;
  size_t pending = 1;  // It counts the calls, and the handler itself while it starts them.
};

// Apache Kafka responds to such a request without any result.
template <class Body>
bool is_incomplete(const Body& body, StateOperation operation) {
  return body.group_id.empty() ||
         (operation != StateOperation::kInitialize &&
          std::ranges::any_of(body.topics, [](const auto& topic) { return topic.partitions.empty(); }));
}

template <class Body, class Response>
void serve(BrokerShard& here, Request& request, StateOperation operation) {
  const Body* body = request.decode<Body>();
  if (body == nullptr) return;
  size_t count = 0;
  for (const auto& topic : body->topics) count += topic.partitions.size();
  if (!answer_has_room(request.arena(), count * (kBytesPerCall + body->group_id.size()))) {
    return request.close_connection("too many partitions in one request to the share coordinator");
  }
  const bool allowed = authorize(request, Operation::kClusterAction, ResourceType::kCluster, kClusterResource);
  if (allowed && is_incomplete(*body, operation)) return request.respond(Response{});
  auto& results = request.make_state<Results<Response>>(request);
  const auto start = [&](const std::pair<Uuid, int32_t>& partition, StateResult& merged, share::ShareState state) {
    ++results.pending;
    here.services->share_state_channel.serve(
        {operation, {std::string(body->group_id), partition.first, partition.second}, std::move(state)},
        [&results, &merged](StateResult result) {
          if (merged.error == ErrorCode::kNone) merged = std::move(result);
          results.finish_one();
        });
  };
  for (const auto& topic : body->topics) {
    for (const auto& row : topic.partitions) {
      auto [entry, added] = results.by_partition.try_emplace({topic.topic_id, row.partition});
      StateResult& merged = entry->second;
      share::ShareState state = share_state::read_fields(row);
      if (!allowed) {
        merged = {ErrorCode::kClusterAuthorizationFailed, "Cluster authorization failed."};
      } else if (operation != StateOperation::kRead) {
        start(entry->first, merged, std::move(state));
      } else if (added || state.leader_epoch > merged.state.leader_epoch) {
        merged.state = std::move(state);
      }
    }
  }
  // Each read copies the whole state, so a request reads a partition only once, with its highest leader epoch.
  if (allowed && operation == StateOperation::kRead) {
    for (auto& [partition, merged] : results.by_partition) start(partition, merged, merged.state);
  }
  results.finish_one();
}

}  // namespace
}  // namespace pelton::broker::share_group_state_api

namespace pelton::broker {

void initialize_share_group_state_api::handle(BrokerShard& here, Request& request) {
  share_group_state_api::serve<proto::InitializeShareGroupStateRequest, proto::InitializeShareGroupStateResponse>(
      here, request, share::StateOperation::kInitialize);
}

void read_share_group_state_api::handle(BrokerShard& here, Request& request) {
  share_group_state_api::serve<proto::ReadShareGroupStateRequest, proto::ReadShareGroupStateResponse>(
      here, request, share::StateOperation::kRead);
}

void write_share_group_state_api::handle(BrokerShard& here, Request& request) {
  share_group_state_api::serve<proto::WriteShareGroupStateRequest, proto::WriteShareGroupStateResponse>(
      here, request, share::StateOperation::kWrite);
}

void delete_share_group_state_api::handle(BrokerShard& here, Request& request) {
  share_group_state_api::serve<proto::DeleteShareGroupStateRequest, proto::DeleteShareGroupStateResponse>(
      here, request, share::StateOperation::kDelete);
}

void read_share_group_state_summary_api::handle(BrokerShard& here, Request& request) {
  share_group_state_api::serve<proto::ReadShareGroupStateSummaryRequest, proto::ReadShareGroupStateSummaryResponse>(
      here, request, share::StateOperation::kSummary);
}

}  // namespace pelton::broker
