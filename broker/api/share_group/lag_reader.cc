#include "broker/api/share_group/lag_reader.h"

#include <utility>

#include "broker/coordinator/share_group/state_calls.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/share_progress.h"
#include "broker/network/peer/peer.h"
#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/partition_set.h"
#include "proto/messages/list_offsets.h"

namespace pelton::broker::share_group {
namespace {

constexpr int32_t kListOffsetsTimeoutMs = 10'000;

share::ShareProgress progress_of(const share::StateResult& summary) {
  if (summary.error != proto::ErrorCode::kNone) return {};
  return {summary.state.start_offset, summary.state.delivery_complete_count};
}

std::vector<PartitionCall> summary_calls(const std::vector<PartitionLag>& partitions) {
  std::vector<PartitionCall> calls;
  calls.reserve(partitions.size());
  for (const PartitionLag& one : partitions) calls.push_back({one.group, one.topic_id, one.partition});
  return calls;
}

}  // namespace

struct EndOffset {
  int64_t offset = -1;
  proto::ErrorCode error = proto::ErrorCode::kLeaderNotAvailable;
};
// The key is the topic id and the partition.
using EndOffsets = std::map<std::pair<Uuid, int32_t>, EndOffset>;

// It travels to the shard that owns its partitions, fills in their end offsets, and returns.
class EndOffsetQuery {
 public:
  void start(BrokerShard& origin, ShardId owner, std::move_only_function<void()> done) {
    origin_ = origin.shard.id();
    done_ = std::move(done);
    origin.shard.send(owner, request_);
  }

  std::vector<EndOffsets::value_type*> entries;

 private:
  void run(Shard& shard) {
    auto& here = shard.context<BrokerShard>();
    pending_ = entries.size();
    // The last look_up() returns this object to its origin, so the loop must not use it afterwards.
    for (EndOffsets::value_type* entry : std::exchange(entries, {})) {
      const auto [topic_id, index] = entry->first;
      if (here.partitions->opener().must_wait(topic_id, index)) {
        here.partitions->opener().when_open(topic_id, index, [this, &here, entry] { look_up(here, *entry); });
      } else {
        look_up(here, *entry);
      }
    }
  }

  void look_up(BrokerShard& here, EndOffsets::value_type& entry) {
    Partition* partition = here.partitions->find(entry.first.first, entry.first.second);
    entry.second.error = check_leader(partition);
    if (entry.second.error == proto::ErrorCode::kNone) entry.second.offset = partition->high_watermark().offset;
    if (--pending_ == 0) here.shard.send(origin_, response_);
  }

  void finish(Shard&) { std::exchange(done_, nullptr)(); }

  ShardId origin_ = 0;
  size_t pending_ = 0;
  std::move_only_function<void()> done_;
  Message request_ = Message::bind<&EndOffsetQuery::run>(this);
  Message response_ = Message::bind<&EndOffsetQuery::finish>(this);
};

class LagReader::Read {
 public:
  Read(LagReader& reader, std::vector<std::string> group_ids, std::vector<PartitionLag> partitions, Callback done)
      : reader_(reader),
        summaries_(reader.channel_, share::StateOperation::kSummary, std::move(group_ids), summary_calls(partitions)),
        partitions_(std::move(partitions)),
        done_(std::move(done)) {}

  void start() {
    summaries_.start([this] { read_end_offsets(); });
  }

 private:
  // It lists the partitions of each topic that one broker leads.
  using RemoteTopics = std::map<const TopicInfo*, std::vector<proto::ListOffsetsRequest::ListOffsetsPartition>>;

  void read_end_offsets() {
    BrokerShard& here = reader_.here_;
    catalog_ = here.catalog;
    for (const PartitionCall& call : summaries_.calls()) {
      if (progress_of(call.result).known()) ends_.try_emplace({call.topic_id, call.partition});
    }
    constexpr int64_t kLatest = -1;
    std::map<int32_t, RemoteTopics> remote;
    for (auto& entry : ends_) {
      const TopicInfo* topic = catalog_->find(entry.first.first);
      const PartitionInfo* partition = topic != nullptr ? topic->partition(entry.first.second) : nullptr;
      if (partition == nullptr) {
        entry.second.error = proto::ErrorCode::kUnknownTopicOrPartition;
      } else if (!here.config.cluster.has_other_brokers() || partition->leader == here.config.node_id) {
        shards_[partition->shard].entries.push_back(&entry);
      } else if (partition->leader >= 0) {
        remote[partition->leader][topic].push_back({.partition_index = partition->index, .timestamp = kLatest});
      }
    }
    pending_ = 1 + shards_.size();
    for (auto& [shard, query] : shards_) query.start(here, shard, [this] { part_done(); });
    for (auto& [broker, topics] : remote) pending_ += query_broker(broker, std::move(topics)) ? 1U : 0U;
    part_done();
  }

  bool query_broker(int32_t broker, RemoteTopics topics) {
    auto build = [topics = std::move(topics)](proto::ListOffsetsRequest& request, proto::Arena& arena,
                                              int16_t) mutable {
      request.replica_id = proto::BrokerId{-1};  // A consumer's request gets the high watermark.
      request.timeout_ms = kListOffsetsTimeoutMs;
      request.topics = arena.array<proto::ListOffsetsRequest::ListOffsetsTopic>(topics.size());
      size_t next = 0;
      for (auto& [topic, partitions] : topics) request.topics[next++] = {topic->name, partitions};
    };
    auto done = [this, broker](PeerResult<proto::ListOffsetsResponse>& result) {
      for (const auto& topic : result.message.topics) {
        const TopicInfo* info = catalog_->find(topic.name);
        for (const auto& partition : topic.partitions) {
          // The entries of other leaders may be in use on other shards.
          const PartitionInfo* asked = info != nullptr ? info->partition(partition.partition_index) : nullptr;
          if (asked == nullptr || asked->leader != broker) continue;
          if (auto end = ends_.find({info->id, asked->index}); end != ends_.end())
            end->second = {partition.offset, static_cast<proto::ErrorCode>(partition.error_code)};
        }
      }
      part_done();
    };
    return reader_.peer_of(broker).call<proto::ListOffsetsRequest, proto::ListOffsetsResponse>(std::move(build), done);
  }

  void part_done() {
    if (--pending_ > 0) return;
    for (size_t i = 0; i < partitions_.size(); ++i) fill(partitions_[i], summaries_.calls()[i].result);
    const auto owner = reader_.reads_.extract(this);
    done_(std::move(partitions_));
  }

  // As in Apache Kafka, a summary that cannot be read counts as missing data and not as an error.
  void fill(PartitionLag& partition, const share::StateResult& summary) const {
    if (summary.error != proto::ErrorCode::kNone) return;
    // A leader stores offset 0 without a count for a log that has never had a record. Apache Kafka's leaders store
    // nothing then, and clients expect no offset.
    if (summary.state.start_offset == 0 && summary.state.delivery_complete_count < 0) return;
    partition.start_offset = summary.state.start_offset;
    partition.leader_epoch = summary.state.leader_epoch;
    if (!progress_of(summary).known()) return;
    const EndOffset& end = ends_.at({partition.topic_id, partition.partition});
    partition.error = end.error;
    if (end.error != proto::ErrorCode::kNone || end.offset < 0) return;
    partition.lag = progress_of(summary).lag(end.offset);
  }

  LagReader& reader_;
  StateCalls summaries_;
  std::vector<PartitionLag> partitions_;
  Callback done_;
  std::shared_ptr<const CatalogSnapshot> catalog_;  // It keeps the topics of the remote requests alive.
  EndOffsets ends_;
  std::map<ShardId, EndOffsetQuery> shards_;
  size_t pending_ = 0;
};

LagReader::LagReader(BrokerShard& here, share::ShareStateChannel& channel, PeerShard& peers)
    : here_(here), channel_(channel), peers_(peers) {}

LagReader::~LagReader() = default;

void LagReader::read(std::vector<std::string> group_ids, std::vector<PartitionLag> partitions, Callback done) {
  auto owner = std::make_unique<Read>(*this, std::move(group_ids), std::move(partitions), std::move(done));
  Read& read = *owner;
  reads_.emplace(&read, std::move(owner));
  read.start();
}

Peer& LagReader::peer_of(int32_t broker) {
  std::unique_ptr<Peer>& peer = brokers_[broker];
  if (!peer) peer = std::make_unique<Peer>(peers_, broker, kListOffsetsTimeoutMs);
  return *peer;
}

}  // namespace pelton::broker::share_group
