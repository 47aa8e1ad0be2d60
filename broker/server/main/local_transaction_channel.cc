#include "broker/server/main/local_transaction_channel.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/runtime/java_string.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/server/main/marker_results.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/write/append_queue.h"

namespace pelton::broker {

using proto::ErrorCode;

void LocalTransactionChannel::add_partition(coordinator::AddPartition call, coordinator::ErrorCallback done) {
  const TopicInfo* topic = here_.catalog->find(kTransactionsTopic);
  if (topic == nullptr || topic->partitions.empty()) {
    auto fail = [done = std::move(done)](BrokerShard&) mutable { done(ErrorCode::kCoordinatorNotAvailable); };
    return here_.calls.post(here_.shard.id(), std::move(fail));
  }
  const int32_t index = coordinator_partition_of(call.transactional_id, static_cast<int32_t>(topic->partitions.size()));
  auto add = [call = std::move(call)](BrokerShard& there, auto reply) mutable {
    there.services->transactions.add_partition(std::move(call), reply);
  };
  here_.calls.call<ErrorCode>(topic->partition(index)->shard, std::move(add), std::move(done));
}

void LocalTransactionChannel::write_markers(const coordinator::Marker& marker,
                                            std::vector<coordinator::TransactionPartition> partitions,
                                            MarkersCallback done) {
  if (partitions.empty())
    return here_.calls.post(here_.shard.id(), [done = std::move(done)](BrokerShard&) mutable { done({}); });
  struct Targets {
    std::vector<std::pair<ReplicaKey, coordinator::Marker>> markers;
    std::vector<size_t> positions;  // These are indexes into `partitions`.
  };
  std::map<ShardId, Targets> by_shard;
  auto results = std::make_shared<MarkerResults>(partitions.size(), std::move(done));
  for (size_t i = 0; i < partitions.size(); ++i) {
    const TopicInfo* topic = here_.catalog->find(partitions[i].topic);
    if (const PartitionInfo* info = topic == nullptr ? nullptr : topic->partition(partitions[i].index)) {
      coordinator::Marker addressed = marker;
      if (marker.numbered() && marker.leader_epoch < 0) addressed.leader_epoch = info->leader_epoch;
      by_shard[info->shard].markers.emplace_back(ReplicaKey{topic->id, info->index}, addressed);
      by_shard[info->shard].positions.push_back(i);
    } else {
      auto fail = [results, i](BrokerShard&) { results->set(i, ErrorCode::kUnknownTopicOrPartition); };
      here_.calls.post(here_.shard.id(), std::move(fail));
    }
  }
  for (auto& [shard, targets] : by_shard) {
    auto write = [markers = std::move(targets.markers)](BrokerShard& there, auto reply) {
      // The markers are appended in one step, so that a later call cannot overtake them. Only the writes wait.
      constexpr size_t kMaxOrdinaryMarkers = 64;
      std::optional<storage::AppendQueue::Bulk> bulk;
      if (markers.size() > kMaxOrdinaryMarkers) bulk.emplace(*there.storage.appends);
      auto written = std::make_shared<MarkerResults>(markers.size(), reply);
      for (size_t i = 0; i < markers.size(); ++i) {
        const auto& [key, addressed] = markers[i];
        write_local_marker(there, key.topic_id, key.index, addressed,
                           [written, i](ErrorCode error) { written->set(i, error); });
      }
    };
    auto collect = [results, positions = std::move(targets.positions)](const std::vector<ErrorCode>& errors) {
      for (size_t i = 0; i < errors.size(); ++i) results->set(positions[i], errors[i]);
    };
    here_.calls.call<std::vector<ErrorCode>>(shard, std::move(write), std::move(collect));
  }
}

void LocalTransactionChannel::find_transactions(std::vector<int64_t> producer_ids, StatusCallback done) {
  struct Search {
    ErrorCode error = ErrorCode::kNone;
    std::vector<coordinator::TransactionStatus> found;
  };
  std::ranges::sort(producer_ids);
  producer_ids.erase(std::ranges::unique(producer_ids).begin(), producer_ids.end());
  auto search = std::make_shared<Search>();
  here_.calls.visit_each(
      [search, ids = std::move(producer_ids)](BrokerShard& there) {
        if (search->error == ErrorCode::kNone)
          search->error = there.services->transactions.find_transactions(ids, search->found);
        return true;
      },
      [search, done = std::move(done)]() mutable { done(search->error, std::move(search->found)); });
}

void LocalTransactionChannel::next_producer_id(ProducerIdCallback done) {
  struct Waiter : ProducerIdWaiter {
    ProducerIdCallback reply;
  };
  auto request = [waiter = std::make_unique<Waiter>()](BrokerShard& there, auto reply) {
    waiter->reply = reply;
    waiter->owner = waiter.get();
    waiter->ready = [](void* owner, ErrorCode error, int64_t id) { static_cast<Waiter*>(owner)->reply(error, id); };
    there.services->controller.next_producer_id(*waiter);
  };
  here_.calls.call<ErrorCode, int64_t>(kCatalogShard, std::move(request), std::move(done));
}

namespace {

void write_marker_now(BrokerShard& here, Uuid topic_id, int32_t index, const coordinator::Marker& marker,
                      coordinator::ErrorCallback done, const std::optional<storage::ActiveProducer>& expected) {
  Partition* partition = here.partitions->find(topic_id, index);
  if (partition == nullptr || !partition->is_leader()) return done(ErrorCode::kNotLeaderOrFollower);
  MarkerWriter& writer = here.services->produce.markers();
  if (marker.numbered()) {
    done = [&writer, topic_id, index, marker, report = std::move(done)](ErrorCode error) mutable {
      if (error == ErrorCode::kNone) writer.history().add(topic_id, index, marker);
      report(error);
    };
  }
  if (auto result = writer.result_without_write(*partition, marker)) return done(*result);
  if (partition->under_min_isr()) return done(ErrorCode::kNotEnoughReplicas);
  if (partition->id().topic == kTransactionsTopic && !partition->log().failed()) {
    // The coordinator counts on being the only writer of this log, so a marker that would end nothing is omitted.
    auto producer = partition->log().producers().find(marker.producer_id);
    if (!producer || producer->transaction_first_offset < 0) return done(ErrorCode::kNone);
  }
  if (partition->id().topic != kOffsetsTopic) return writer.write(*partition, marker, std::move(done), expected);
  if (expected && partition->log().producers().find(marker.producer_id) != expected) {
    return done(ErrorCode::kConcurrentTransactions);
  }
  here.services->groups.complete_transaction(index, marker, std::move(done));
}

}  // namespace

void write_local_marker(BrokerShard& here, Uuid topic_id, int32_t index, const coordinator::Marker& marker,
                        coordinator::ErrorCallback done, const std::optional<storage::ActiveProducer>& expected) {
  if (!here.partitions->opener().must_wait(topic_id, index)) {
    return write_marker_now(here, topic_id, index, marker, std::move(done), expected);
  }
  auto resume = [&here, topic_id, index, marker, expected, done = std::move(done)]() mutable {
    write_marker_now(here, topic_id, index, marker, std::move(done), expected);
  };
  here.partitions->opener().when_open(topic_id, index, std::move(resume));
}

}  // namespace pelton::broker
