#include "broker/data/partition_client/partition_client.h"

#include <string>
#include <utility>

#include "broker/data/partition_client/local_leader.h"
#include "broker/network/peer/leader_location.h"
#include "proto/messages/fetch.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/produce.h"

namespace pelton::broker {
namespace {

// The batches for one broker share a connection, so a stuck partition must not hold it for long.
constexpr int32_t kOwnProduceTimeoutMs = 5'000;
constexpr int32_t kLeaderResponseTimeoutMs = 2 * kOwnProduceTimeoutMs;

}  // namespace

// The queries that share one ListOffsets request.
class PartitionClient::OffsetRequest {
 public:
  // A request must not name a partition twice.
  [[nodiscard]] bool accepts(const std::string& topic, int32_t index) const {
    return !sealed_ && !(topics_.contains(topic) && topics_.at(topic).contains(index));
  }

  void add(const std::string& topic, int32_t index, OffsetQuery query, Callback done) {
    topics_[topic].emplace(index, Waiting{query, std::move(done)});
  }

  void build(proto::ListOffsetsRequest& request, proto::Arena& arena) {
    sealed_ = true;
    request.replica_id = proto::BrokerId{-1};  // A consumer's request gets the high watermark.
    request.timeout_ms = kLeaderResponseTimeoutMs;
    request.topics = arena.array<proto::ListOffsetsRequest::ListOffsetsTopic>(topics_.size());
    for (size_t next = 0; const auto& [name, queries] : topics_) {
      auto partitions = arena.array<proto::ListOffsetsRequest::ListOffsetsPartition>(queries.size());
      for (size_t i = 0; const auto& [index, each] : queries)
        partitions[i++] = {index, each.query.leader_epoch, static_cast<int64_t>(each.query.position)};
      request.topics[next++] = {name, partitions};
    }
  }

  // The response is empty if the request has failed.
  void complete(const proto::ListOffsetsResponse& response) {
    sealed_ = true;
    for (const auto& topic : response.topics) {
      const auto queries = topics_.find(topic.name);
      if (queries == topics_.end()) continue;
      for (const auto& listed : topic.partitions) {
        if (listed.error_code == 0 && listed.offset < 0) continue;
        if (auto node = queries->second.extract(listed.partition_index))
          node.mapped().done({static_cast<proto::ErrorCode>(listed.error_code), listed.offset});
      }
    }
    for (auto& [name, queries] : std::exchange(topics_, {})) {
      for (auto& [index, each] : queries) each.done({proto::ErrorCode::kLeaderNotAvailable});
    }
  }

 private:
  struct Waiting {
    OffsetQuery query;
    Callback done;
  };

  std::map<std::string, std::map<int32_t, Waiting>, std::less<>> topics_;
  bool sealed_ = false;
};

Peer* PartitionClient::find_peer(const PartitionInfo& partition) {
  if (locate_leader(here_, partition) != LeaderLocation::kOtherBroker) return nullptr;
  Peer& peer = brokers_.try_emplace(partition.leader, peers_, partition.leader, kLeaderResponseTimeoutMs).first->second;
  // The connection's probe takes a place in the queue too.
  return peer.pending() + 1 < Peer::kMaxQueuedCalls ? &peer : nullptr;
}

template <class Work>
void PartitionClient::call_locally(const PartitionInfo& partition, Work work, Callback done) {
  if (locate_leader(here_, partition) != LeaderLocation::kThisBroker) {
    auto fail = [done = std::move(done)](BrokerShard&) mutable { done({proto::ErrorCode::kLeaderNotAvailable}); };
    return here_.calls.post(here_.shard.id(), std::move(fail));
  }
  auto serve = [&leaders = leaders_, work = std::move(work)](BrokerShard& there, CallReply<Outcome> reply) mutable {
    work(leaders[there.shard.id()], reply);
  };
  here_.calls.call<Outcome>(partition.shard, std::move(serve), std::move(done));
}

void PartitionClient::produce(const TopicInfo& topic, const PartitionInfo& partition, std::vector<uint8_t> batch,
                              Callback done) {
  using proto::ProduceRequest;
  const ReplicaKey key{topic.id, partition.index};
  Peer* peer = find_peer(partition);
  if (peer == nullptr) {
    auto work = [key, batch = std::move(batch)](LocalLeader& leader, CallReply<Outcome> reply) mutable {
      leader.produce(key, std::move(batch), reply);
    };
    return call_locally(partition, std::move(work), std::move(done));
  }
  auto build = [name = topic.name, key, batch = std::move(batch)](ProduceRequest& request, proto::Arena& arena,
                                                                  int16_t) {
    auto partitions = arena.array<ProduceRequest::PartitionProduceData>(1);
    partitions[0] = {key.index, proto::Records::of(batch)};
    request = {.acks = -1, .timeout_ms = kOwnProduceTimeoutMs};
    request.topic_data = arena.array<ProduceRequest::TopicProduceData>(1);
    request.topic_data[0] = {name, key.topic_id, partitions};
  };
  peer->call<ProduceRequest, proto::ProduceResponse>(std::move(build), [done = std::move(done)](auto& result) mutable {
    const auto topics = result.message.responses;
    if (topics.empty() || topics[0].partition_responses.empty()) return done({proto::ErrorCode::kNetworkException});
    done({static_cast<proto::ErrorCode>(topics[0].partition_responses[0].error_code)});
  });
}

void PartitionClient::read(const TopicInfo& topic, const PartitionInfo& partition, int64_t offset, int32_t max_bytes,
                           Callback done) {
  using proto::FetchRequest;
  const ReplicaKey key{topic.id, partition.index};
  Peer* peer = find_peer(partition);
  if (peer == nullptr) {
    auto work = [=](LocalLeader& leader, CallReply<Outcome> reply) { leader.read(key, offset, max_bytes, reply); };
    return call_locally(partition, work, std::move(done));
  }
  FetchRequest::FetchPartition wanted{.partition = partition.index,
                                      .current_leader_epoch = partition.leader_epoch,
                                      .fetch_offset = offset,
                                      .partition_max_bytes = max_bytes};
  auto build = [name = topic.name, key, wanted](FetchRequest& request, proto::Arena& arena, int16_t) mutable {
    request.topics = arena.array<FetchRequest::FetchTopic>(1);
    request.topics[0] = {name, key.topic_id, {&wanted, 1}};
  };
  peer->call<FetchRequest, proto::FetchResponse>(std::move(build), [done = std::move(done)](auto& result) mutable {
    const auto topics = result.message.responses;
    if (topics.empty() || topics[0].partitions.empty()) return done({proto::ErrorCode::kNetworkException});
    const auto& fetched = topics[0].partitions[0];
    const Bytes records = fetched.records.bytes;
    done({static_cast<proto::ErrorCode>(fetched.error_code), -1, {records.begin(), records.end()}});
  });
}

void PartitionClient::list_offset(const TopicInfo& topic, const PartitionInfo& partition, OffsetQuery query,
                                  Callback done) {
  Peer* peer = find_peer(partition);
  if (peer == nullptr) {
    const ReplicaKey key{topic.id, partition.index};
    auto work = [=](LocalLeader& leader, CallReply<Outcome> reply) { leader.list_offset(key, query, reply); };
    return call_locally(partition, work, std::move(done));
  }
  std::shared_ptr<OffsetRequest>& shared = offset_requests_[partition.leader];
  if (!shared || !shared->accepts(topic.name, partition.index)) {
    shared = std::make_shared<OffsetRequest>();
    peer->call<proto::ListOffsetsRequest, proto::ListOffsetsResponse>(
        [shared](auto& request, proto::Arena& arena, int16_t) { shared->build(request, arena); },
        [shared](auto& result) { shared->complete(result.message); });
  }
  shared->add(topic.name, partition.index, query, std::move(done));
}

}  // namespace pelton::broker
