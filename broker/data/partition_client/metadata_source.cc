#include "broker/data/partition_client/metadata_source.h"

#include <algorithm>
#include <utility>

#include "broker/core/metadata/well_known.h"
#include "broker/data/partition_client/source_reader.h"
#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "proto/messages/fetch.h"
#include "proto/messages/list_offsets.h"

namespace pelton::broker {
namespace {

constexpr int32_t kMetadataQueryTimeoutMs = 10'000;
// The shard replays the result of a read at once. This is about 200 records.
constexpr int32_t kMetadataReadBytes = 32 << 10;

}  // namespace

struct MetadataSource::Transfer {
  Transfer(MetadataSource& source, Query its_query)
      : all(source.all_), origin(source.here_.shard.id()), query(std::move(its_query)) {}

  void on_arrival(Shard& shard) { all[shard.id()].serve(*this); }
  void on_return(Shard& /*shard*/) {
    query.done(outcome);
    all[origin].transfers_.erase(position);
  }

  const Sharded<MetadataSource>& all;
  ShardId origin;
  Query query;
  Outcome outcome;
  std::list<Transfer>::iterator position;
  Message outbound = Message::bind<&Transfer::on_arrival>(this);
  Message inbound = Message::bind<&Transfer::on_return>(this);
};

struct MetadataSource::LocalRead {
  LocalRead(BrokerShard& here, const Query& query) : reader(here, nullptr, query.topic_id, query.index) {}

  share::SourceReader reader;
  bool finished = false;
};

struct MetadataSource::OffsetQueries {
  std::map<int32_t, Query> by_index;
  bool sent = false;
};

MetadataSource::MetadataSource(BrokerShard& here, PeerShard& peers, const Sharded<MetadataSource>& all)
    : here_(here), peers_(peers), all_(all) {}

MetadataSource::~MetadataSource() = default;

void MetadataSource::query(Uuid topic_id, const PartitionInfo& partition, int64_t offset, Callback done) {
  Query query{topic_id, partition.index, partition.leader_epoch, offset, std::move(done)};
  const int32_t leader = partition.leader;
  const bool local = !here_.config.cluster.has_other_brokers() || leader == here_.config.node_id;
  if (!local && leader >= 0) {
    Peer& peer = brokers_.try_emplace(leader, peers_, leader, kMetadataQueryTimeoutMs).first->second;
    // The connection's probe takes a place in the queue too.
    if (peer.pending() + 1 < Peer::kMaxQueuedCalls)
      return offset < 0 ? list_offset(leader, peer, std::move(query)) : fetch(peer, std::move(query));
  }
  Transfer& transfer = transfers_.emplace_front(*this, std::move(query));
  transfer.position = transfers_.begin();
  if (!local) return respond(transfer, {proto::ErrorCode::kLeaderNotAvailable});
  here_.shard.send(partition.shard, transfer.outbound);
}

void MetadataSource::list_offset(int32_t leader, Peer& peer, Query query) {
  using proto::ListOffsetsRequest;
  using proto::ListOffsetsResponse;
  std::shared_ptr<OffsetQueries>& queries = offset_queries_[leader];
  const int32_t partition = query.index;
  const bool joins = queries && !queries->sent && !queries->by_index.contains(partition);
  if (!joins) queries = std::make_shared<OffsetQueries>();
  queries->by_index.emplace(partition, std::move(query));
  if (joins) return;
  auto build = [queries](ListOffsetsRequest& request, proto::Arena& arena, int16_t /*version*/) {
    queries->sent = true;
    auto partitions = arena.array<ListOffsetsRequest::ListOffsetsPartition>(queries->by_index.size());
    for (size_t i = 0; const auto& [index, each] : queries->by_index)
      partitions[i++] = {index, each.leader_epoch, each.offset};
    request.replica_id = proto::BrokerId(-1);
    request.topics = arena.array<ListOffsetsRequest::ListOffsetsTopic>(1);
    request.topics[0] = {kRemoteMetadataTopic, partitions};
  };
  peer.call<ListOffsetsRequest, ListOffsetsResponse>(std::move(build), [queries](auto& result) {
    queries->sent = true;
    auto waiting = std::exchange(queries->by_index, {});
    for (const auto& topic : result.message.topics) {
      for (const auto& listed : topic.partitions) {
        if (listed.error_code == 0 && listed.offset < 0) continue;
        if (auto node = waiting.extract(listed.partition_index))
          node.mapped().done({static_cast<proto::ErrorCode>(listed.error_code), listed.offset});
      }
    }
    for (auto& [index, each] : waiting) each.done({proto::ErrorCode::kNetworkException});
  });
}

void MetadataSource::fetch(Peer& peer, Query query) {
  using proto::FetchRequest;
  FetchRequest::FetchPartition partition{.partition = query.index,
                                         .current_leader_epoch = query.leader_epoch,
                                         .fetch_offset = query.offset,
                                         .partition_max_bytes = kMetadataReadBytes};
  auto build = [id = query.topic_id, partition](FetchRequest& request, proto::Arena& arena, int16_t) mutable {
    request.topics = arena.array<FetchRequest::FetchTopic>(1);
    request.topics[0] = {kRemoteMetadataTopic, id, {&partition, 1}};
  };
  peer.call<FetchRequest, proto::FetchResponse>(build, [done = std::move(query.done)](auto& result) mutable {
    const auto topics = result.message.responses;
    if (topics.empty() || topics[0].partitions.empty()) return done({proto::ErrorCode::kNetworkException});
    const auto& fetched = topics[0].partitions[0];
    const Bytes records = fetched.records.bytes;
    done({static_cast<proto::ErrorCode>(fetched.error_code), -1, {records.begin(), records.end()}});
  });
}

void MetadataSource::serve(Transfer& transfer) {
  using proto::ErrorCode;
  const Query& query = transfer.query;
  reads_.remove_if([](const LocalRead& read) { return read.finished; });
  if (here_.stopping) return respond(transfer, {ErrorCode::kNotLeaderOrFollower});
  // An unopened log gives a retriable error, and is open when the caller repeats the query.
  LogOpener& opener = here_.partitions->opener();
  if (opener.must_wait(query.topic_id, query.index)) opener.when_open(query.topic_id, query.index, [] {});
  Partition* partition = here_.partitions->find(query.topic_id, query.index);
  if (ErrorCode error = check_leader(partition); error != ErrorCode::kNone) return respond(transfer, {error});
  const int64_t start = partition->log().log_start_offset();
  const int64_t end = partition->high_watermark().offset;
  if (partition->is_replicated() && end < partition->replica()->isr_state()->epoch_start())
    return respond(transfer, {ErrorCode::kOffsetNotAvailable});
  if (query.offset < 0) return respond(transfer, {ErrorCode::kNone, query.offset == kLogStart ? start : end});
  if (query.offset < start) return respond(transfer, {ErrorCode::kOffsetOutOfRange});
  LocalRead& read = reads_.emplace_back(here_, query);
  read.reader.read(query.offset, kMetadataReadBytes,
                   [this, &read, &transfer](ErrorCode error, std::vector<uint8_t> batches) {
                     read.finished = true;
                     respond(transfer, {error, -1, std::move(batches)});
                   });
}

void MetadataSource::respond(Transfer& transfer, Outcome outcome) {
  transfer.outcome = std::move(outcome);
  here_.shard.send(transfer.origin, transfer.inbound);
}

}  // namespace pelton::broker
