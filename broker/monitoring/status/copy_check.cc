#include "broker/monitoring/status/copy_check.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "broker/api/problems/replica_problems.h"
#include "broker/api/services/services.h"
#include "broker/core/common/copy_rule.h"
#include "broker/replica/follower/follower_session.h"
#include "proto/messages/describe_log_dirs.h"
#include "proto/messages/offset_for_leader_epoch.h"

namespace pelton::broker::status {
namespace {

// The Helm chart waits 5 s for a probe.
constexpr int32_t kCopyCheckTimeoutMs = 3'000;
constexpr size_t kMaxReportsPerRequest = 1000;

}  // namespace

CopyCheck::CopyCheck(BrokerShard& here, std::shared_ptr<const CatalogSnapshot> catalog, ReplicasByBroker replicas,
                     Done done)
    : catalog_(std::move(catalog)), unchecked_(std::move(replicas)), done_(std::move(done)) {
  for (const auto& entry : unchecked_) {
    const int32_t broker = entry.first;
    if (broker != here.config.node_id) {
      peers_.try_emplace(broker, here.services->peers, broker, kCopyCheckTimeoutMs);
      request_list(broker);
      continue;
    }
    find_incomplete_replicas(here, lifetime_.guard([this, broker](std::optional<std::vector<ReplicaKey>> keys) {
      if (!keys) return end_without_response(broker);
      uncounted_[broker] = std::move(*keys);
      end(broker);
    }));
  }
}

void CopyCheck::request_list(int32_t broker) {
  using Body = proto::DescribeLogDirsRequest;
  using Response = proto::DescribeLogDirsResponse;
  const auto build = [](Body& request, proto::Arena& /*arena*/, int16_t /*version*/) {
    request.describe_incomplete = true;
  };
  peers_.at(broker).call<Body, Response>(build, [this, broker](const PeerResult<Response>& result) {
    if (result.error) return end_without_response(broker);
    // That is also the case if this broker has ClusterAction but lacks Describe on the cluster.
    if (!result.message.lists_incomplete) return request_reports(broker, 0);
    for (const auto& row : result.message.incomplete_replicas)
      uncounted_[broker].push_back({row.topic_id, row.partition});
    end(broker);
  });
}

void CopyCheck::request_reports(int32_t broker, size_t first) {
  using Body = proto::OffsetForLeaderEpochRequest;
  using Response = proto::OffsetForLeaderEpochResponse;
  const std::span<const ReplicaKey> rest = std::span(unchecked_.at(broker)).subspan(first);
  if (rest.empty()) return end(broker);
  const std::span<const ReplicaKey> keys = rest.first(std::min(rest.size(), kMaxReportsPerRequest));
  const auto build = [this, keys](Body& request, proto::Arena& arena, int16_t /*version*/) {
    request.describe_copies = true;
    request.topics = group_by_topic<Body::OffsetForLeaderTopic>(
        arena, keys, [](const ReplicaKey& key) { return key.topic_id; },
        [this](const ReplicaKey& key, Body::OffsetForLeaderTopic& topic, Body::OffsetForLeaderPartition& row) {
          topic.topic = catalog_->find(key.topic_id)->name;
          row.partition = key.index;
          row.leader_epoch = -1;
        });
  };
  auto on_response = [this, broker, next = first + keys.size()](const PeerResult<Response>& result) {
    if (result.error) return end_without_response(broker);
    bool can_report = false;
    for (const auto& topic : result.message.topics) {
      const TopicInfo* known = catalog_->find(topic.topic);
      for (const auto& row : topic.partitions) {
        const CopyFacts facts{.copy_state = row.copy_state, .intact = row.intact, .has_damage = row.has_damage};
        can_report = can_report || facts.copy_state != CopyFacts::kNotReported;
        if (known != nullptr && !counts_as_copy(facts)) uncounted_[broker].push_back({known->id, row.partition});
      }
    }
    if (!can_report) unable_.insert(broker);
    can_report ? request_reports(broker, next) : end(broker);
  };
  peers_.at(broker).call<Body, Response>(build, std::move(on_response));
}

void CopyCheck::end_without_response(int32_t broker) {
  uncounted_[broker] = std::move(unchecked_.at(broker));
  end(broker);
}

void CopyCheck::end(int32_t broker) {
  unchecked_.erase(broker);
  if (!unchecked_.empty()) return;
  std::erase_if(uncounted_, [](const auto& entry) { return entry.second.empty(); });
  std::exchange(done_, nullptr)(std::exchange(uncounted_, {}));
}

}  // namespace pelton::broker::status
