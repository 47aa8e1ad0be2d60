// The admin client's operations on brokers and controllers.
#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/call/queries.h"
#include "pelton/admin.h"
#include "proto/messages/describe_cluster.h"
#include "proto/messages/describe_quorum.h"
#include "proto/messages/error_code.h"
#include "proto/messages/unregister_broker.h"

namespace pelton::client {

Expected<ClusterDescription> Admin::describe_cluster() {
  using Request = proto::DescribeClusterRequest;
  return core_->query<ClusterDescription>([](detail::Call& call, ClusterDescription& result) {
    auto write = [](int16_t version, auto send) { send(Request{.include_fenced_brokers = version >= 2}); };
    auto read = [&](const proto::DescribeClusterResponse& reply, int16_t) {
      if (Error error = detail::result_error(reply, "describing the cluster")) return call.fail(error);
      result.id = reply.cluster_id;
      for (const auto& broker : reply.brokers) {
        if (broker.broker_id.value < 0) return call.fail(detail::incomplete_response("DescribeCluster"));
        result.brokers.push_back({broker.broker_id.value, std::string(broker.host), broker.port,
                                  std::string(broker.rack.value_or("")), broker.is_fenced});
        if (!broker.is_fenced) call.caller().cluster().add_broker(broker.broker_id.value, broker.host, broker.port);
      }
      std::ranges::sort(result.brokers, {}, &BrokerDescription::id);
    };
    call.request<Request, proto::DescribeClusterResponse>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

Expected<QuorumDescription> Admin::describe_quorum() {
  using Request = proto::DescribeQuorumRequest;
  return core_->query<QuorumDescription>([](detail::Call& call, QuorumDescription& result) {
    auto write = [](int16_t, auto send) {
      Request::PartitionData partition;
      Request::TopicData topic{"__cluster_metadata", {&partition, 1}};
      send(Request{.topics = {&topic, 1}});
    };
    auto read = [&](const proto::DescribeQuorumResponse& reply, int16_t) {
      constexpr std::string_view kContext = "describing the controllers";
      if (Error error = detail::result_error(reply, kContext)) return call.fail(error);
      if (reply.topics.size() != 1) return call.fail(detail::incomplete_response("DescribeQuorum"));
      const auto& rows = reply.topics[0].partitions;
      if (Error error = detail::only_result_error(rows, "DescribeQuorum", kContext)) return call.fail(error);
      result.leader = rows[0].leader_id.value;
      result.high_watermark = std::max<int64_t>(rows[0].high_watermark, -1);
      for (const auto& voter : rows[0].current_voters) {
        result.voters.push_back({.id = voter.replica_id.value,
                                 .log_end_offset = std::max<int64_t>(voter.log_end_offset, -1),
                                 .last_fetch_ms = std::max<int64_t>(voter.last_fetch_timestamp, -1)});
      }
      std::ranges::sort(result.voters, {}, &QuorumVoter::id);
      for (const auto& node : reply.nodes) {
        auto voter = std::ranges::lower_bound(result.voters, node.node_id.value, {}, &QuorumVoter::id);
        if (voter == result.voters.end() || voter->id != node.node_id.value || node.listeners.empty()) continue;
        voter->host = node.listeners[0].host;
        voter->port = node.listeners[0].port;
      }
    };
    call.request<Request, proto::DescribeQuorumResponse>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

Error Admin::unregister_broker(int32_t id) {
  using Request = proto::UnregisterBrokerRequest;
  return core_->change([&](detail::Call& call) {
    auto write = [&](int16_t, auto send) { send(Request{.broker_id = proto::BrokerId(id)}); };
    auto read = [&](const proto::UnregisterBrokerResponse& reply, int16_t) {
      // An earlier attempt whose response was lost may be the reason why the broker is gone.
      if (reply.error_code == proto::wire(proto::ErrorCode::kBrokerIdNotRegistered) && call.outcome_unknown()) return;
      if (Error error = detail::result_error(reply, "unregistering broker " + std::to_string(id))) call.fail(error);
    };
    call.request<Request, proto::UnregisterBrokerResponse>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

}  // namespace pelton::client
