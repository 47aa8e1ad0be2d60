#include "broker/api/share_group/lag_reader.h"

#include <utility>

#include "broker/coordinator/share_group/state_calls.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/share_progress.h"

namespace pelton::broker::share_group {
namespace {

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
  struct EndOffset {
    int64_t offset = -1;
    proto::ErrorCode error = proto::ErrorCode::kUnknownTopicOrPartition;
  };

  WorkBudget& budget() const { return reader_.here_.shard.loop().budget(); }

  void read_end_offsets() {
    constexpr size_t kQueryCost = 4;
    WorkStep step(budget());
    for (; next_query_ < partitions_.size(); ++next_query_) {
      if (step.must_yield(kQueryCost)) return budget().defer(querying_);
      const PartitionCall& call = summaries_.calls()[next_query_];
      if (!progress_of(call.result).known()) continue;
      auto [entry, is_new] = ends_.try_emplace({call.topic_id, call.partition});
      if (is_new) read_end_offset(entry->first, entry->second);
    }
    part_done();
  }

  void read_end_offset(ReplicaKey key, EndOffset& end) {
    const TopicInfo* topic = reader_.here_.catalog->find(key.topic_id);
    const PartitionInfo* partition = topic != nullptr ? topic->partition(key.index) : nullptr;
    if (partition == nullptr) return;
    ++pending_;
    reader_.client_.list_offset(*topic, *partition, {.wait_until_open = true}, [this, &end](const auto& outcome) {
      end = {outcome.offset, outcome.error};
      part_done();
    });
  }

  void part_done() {
    if (--pending_ == 0) complete();
  }

  void complete() {
    WorkStep step(budget());
    for (; next_result_ < partitions_.size(); ++next_result_) {
      if (step.must_yield()) return budget().defer(completing_);
      fill(partitions_[next_result_], summaries_.calls()[next_result_].result);
    }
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
    if (end.error != proto::ErrorCode::kNone) return;
    partition.lag = progress_of(summary).lag(end.offset);
  }

  LagReader& reader_;
  StateCalls summaries_;
  std::vector<PartitionLag> partitions_;
  Callback done_;
  std::map<ReplicaKey, EndOffset> ends_;
  size_t pending_ = 1;  // It counts the queries, and read_end_offsets() until it has started all of them.
  size_t next_query_ = 0;
  size_t next_result_ = 0;
  DeferredWork querying_ = DeferredWork::bind<&Read::read_end_offsets>(this);
  DeferredWork completing_ = DeferredWork::bind<&Read::complete>(this);
};

LagReader::LagReader(BrokerShard& here, share::ShareStateChannel& channel, PeerShard& peers,
                     const Sharded<LocalLeader>& leaders)
    : here_(here), channel_(channel), client_(here, peers, leaders) {}

LagReader::~LagReader() = default;

void LagReader::read(std::vector<std::string> group_ids, std::vector<PartitionLag> partitions, Callback done) {
  auto owner = std::make_unique<Read>(*this, std::move(group_ids), std::move(partitions), std::move(done));
  Read& read = *owner;
  reads_.emplace(&read, std::move(owner));
  read.start();
}

}  // namespace pelton::broker::share_group
