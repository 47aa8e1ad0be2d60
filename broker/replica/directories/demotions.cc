#include "broker/replica/directories/demotions.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/peer/peer_shard.h"
#include "broker/replica/directories/other_copies.h"
#include "broker/replica/partition/replica.h"
#include "proto/messages/alter_partition_reassignments.h"
#include "proto/messages/elect_leaders.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kMaxMetadataAgeNs = 2'000'000'000;
constexpr uint64_t kRepeatElectionNs = 1'000'000'000;

// Returns the replicas that remain when the running reassignment, if any, has ended.
std::vector<int32_t> target_replicas(const PartitionInfo& info) {
  std::vector<int32_t> target = info.replicas;
  if (info.extra == nullptr) return target;
  for (const int32_t id : info.extra->removing_replicas) std::erase(target, id);
  return target;
}

// A request with one of these results is repeated. It may have taken effect.
bool is_inconclusive(proto::ErrorCode error) {
  return error == proto::ErrorCode::kRequestTimedOut || error == proto::ErrorCode::kNotController;
}

// `topics` and `partitions` lead to the only row of the response.
template <class Response, class Topics, class Partitions>
proto::ErrorCode error_of_only_row(const PeerResult<Response>& result, Topics topics, Partitions partitions) {
  if (!result.error && result.message.error_code != 0) return proto::ErrorCode{result.message.error_code};
  const auto& rows = result.message.*topics;
  if (result.error || rows.empty() || (rows[0].*partitions).empty()) return proto::ErrorCode::kRequestTimedOut;
  return proto::ErrorCode{(rows[0].*partitions)[0].error_code};
}

}  // namespace

Demotions::Demotions(BrokerShard& here, PeerShard& peers)
    : here_(here),
      peers_(peers),
      reordered_(here.shard.loop(), LogLevel::kWarn, "requests for a new order of replicas were sent on this shard"),
      failed_(here.shard.loop(), LogLevel::kError, "requests for damaged replicas were refused on this shard") {}

bool Demotions::demote(Partition& leader, const PartitionInfo& info) {
  const ReplicaKey key{leader.topic_id(), info.index};
  Entry& entry = entries_[key];
  if (entry.calling) return true;
  if (std::exchange(entry.refused, false) || (!entry.may_be_elected && !leader.log().needs_repair())) return false;
  const auto successor = std::ranges::find_if(info.replicas, [&](int32_t id) { return is_successor(here_, info, id); });
  if (successor == info.replicas.end()) return false;
  if (successor == info.replicas.begin()) {
    if (!entry.may_be_elected || here_.shard.loop().now_ns() >= entry.ended_ns + kRepeatElectionNs) elect(key, entry);
  } else if (knows_order(entry)) {
    const Order target = target_replicas(info);
    if (target != entry.demoted) entry.original = target;
    // With this broker at the end, successive demotions give every member of the ISR a turn.
    Order order = target;
    std::erase(order, *successor);
    order.insert(order.begin(), *successor);
    if (std::erase(order, here_.config.node_id) > 0) order.push_back(here_.config.node_id);
    entry.demoted = order;
    // The controller keeps its list of replicas to remove if the request removes none.
    if (order.size() > target.size() && order.size() == info.replicas.size()) std::erase(entry.demoted, *successor);
    reorder(key, entry, target, order);
  }
  return true;
}

bool Demotions::restore_if_healed(const ReplicaKey& key, Partition* partition, const PartitionInfo* info) {
  const auto found = entries_.find(key);
  if (found == entries_.end()) return false;
  Entry& entry = found->second;
  const IsrState* led = partition == nullptr ? nullptr : partition->replica()->isr_state();
  if (entry.calling || (led != nullptr && led->handing_over())) return true;
  entry.may_be_elected = false;
  if (!knows_order(entry)) return true;
  if (info == nullptr || entry.refused || entry.demoted == entry.original || target_replicas(*info) != entry.demoted) {
    entries_.erase(found);
    return false;
  }
  const bool is_damaged = partition != nullptr && (partition->log().failed() || partition->log().needs_repair());
  const bool would_be_preferred = entry.original.front() == here_.config.node_id;
  // A successor that a reassignment was removing must not stay.
  const bool keeps_extra_replica = entry.demoted.size() > entry.original.size();
  if (keeps_extra_replica || !is_damaged || !would_be_preferred) reorder(key, entry, entry.demoted, entry.original);
  return true;
}

// The controller applies a new order unconditionally, so one that comes from old metadata could undo a reassignment.
bool Demotions::knows_order(const Entry& entry) const {
  const uint64_t time_ns = peers_.metadata_time_ns();
  return time_ns > entry.ended_ns && here_.shard.loop().now_ns() <= time_ns + kMaxMetadataAgeNs;
}

Peer& Demotions::controller() {
  if (!controller_) controller_.emplace(peers_, Peer::kActiveController, here_.config.cluster.controller_timeout_ms);
  return *controller_;
}

void Demotions::reorder(const ReplicaKey& key, Entry& entry, const Order& from, const Order& to) {
  using Body = proto::AlterPartitionReassignmentsRequest;
  using Response = proto::AlterPartitionReassignmentsResponse;
  auto build = [this, key, from, to](Body& request, proto::Arena& arena, int16_t /*version*/) {
    const TopicInfo* topic = here_.catalog->find(key.topic_id);
    const auto found = entries_.find(key);
    if (topic == nullptr || found == entries_.end() || !knows_order(found->second)) return;
    if (target_replicas(*topic->partition(key.index)) != from) return;
    auto replicas = arena.array<proto::BrokerId>(to.size());
    std::ranges::transform(to, replicas.begin(), [](int32_t id) { return proto::BrokerId(id); });
    auto partitions = arena.array<Body::ReassignablePartition>(1);
    partitions[0] = {key.index, replicas};
    request.topics = arena.array<Body::ReassignableTopic>(1);
    request.topics[0] = {arena.copy(std::string_view(topic->name)), partitions};
    reordered_.tell("Requesting the replicas {} instead of {} for {}-{}, because this broker's copy {}",
                    fmt::join(to, ","), fmt::join(from, ","), topic->name, key.index,
                    to == found->second.original ? "no longer needs the change" : "must not lead while it is damaged");
  };
  entry.calling = controller().call<Body, Response>(std::move(build), [this, key, to](PeerResult<Response>& result) {
    end_call(key, "reassign", fmt::format(" --replicas {} --execute", fmt::join(to, ",")),
             error_of_only_row(result, &Response::responses, &Response::ReassignableTopicResponse::partitions));
  });
}

void Demotions::elect(const ReplicaKey& key, Entry& entry) {
  using Body = proto::ElectLeadersRequest;
  using Response = proto::ElectLeadersResponse;
  auto build = [this, key](Body& request, proto::Arena& arena, int16_t /*version*/) {
    const TopicInfo* topic = here_.catalog->find(key.topic_id);
    if (topic == nullptr) return;
    auto partitions = arena.array<int32_t>(1);
    partitions[0] = key.index;
    request.topic_partitions = arena.array<Body::TopicPartitions>(1);
    request.topic_partitions->front() = {arena.copy(std::string_view(topic->name)), partitions};
  };
  entry.may_be_elected = true;
  entry.calling = controller().call<Body, Response>(std::move(build), [this, key](PeerResult<Response>& result) {
    const proto::ErrorCode error = error_of_only_row(result, &Response::replica_election_results,
                                                     &Response::ReplicaElectionResult::partition_result);
    end_call(key, "elect", "", error == proto::ErrorCode::kElectionNotNeeded ? proto::ErrorCode::kNone : error);
  });
}

void Demotions::end_call(const ReplicaKey& key, std::string_view command, std::string_view options,
                         proto::ErrorCode error) {
  const auto found = entries_.find(key);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  entry.calling = false;
  entry.ended_ns = here_.shard.loop().now_ns();
  entry.refused = error != proto::ErrorCode::kNone && !is_inconclusive(error);
  const TopicInfo* topic = here_.catalog->find(key.topic_id);
  if (!entry.refused || topic == nullptr) return;
  const bool is_denied = error == proto::ErrorCode::kClusterAuthorizationFailed;
  failed_.tell(
      "The controller has refused to change the leader or the replica order of {0}-{1}, which the repair of a damaged "
      "leader needs: {2}. Run 'pelton-cli partition {3} {0}:{1}{4}'{5}",
      topic->name, key.index, proto::name(error), command, options,
      is_denied ? ", or allow this broker's principal Alter on the cluster" : "");
}

}  // namespace pelton::broker
