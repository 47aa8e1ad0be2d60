#include "tests/sim/client/committed_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>

#include "proto/messages/describe_producers.h"
#include "proto/records/batch.h"
#include "tests/sim/client/records.h"
#include "tests/sim/client/transaction_requests.h"

namespace pelton::sim {

using proto::ErrorCode;

namespace {

constexpr int16_t kCommittedFetchVersion = 12;
// This is far longer than any producer's transaction timeout.
constexpr uint64_t kHangingAfterNs = 60 * kSecond;

bool is_abort_marker(const proto::BatchView& batch) {
  proto::RecordIterator records = batch.records();
  proto::RecordView record;
  return records.next(record) && record.key &&
         proto::control_type(*record.key) == static_cast<int16_t>(proto::ControlType::kAbort);
}

}  // namespace

CommittedReader::CommittedReader(Context& context, bool is_final)
    : Client(context, is_final ? "final-committed-reader" : "committed-reader"),
      final_(is_final),
      deadline_ns_(world_.now_ns() + kHangingAfterNs),
      partitions_(model_.transactional_partitions()),
      positions_(partitions_.size()),
      unchecked_groups_(model_.transactions().groups()) {}

void CommittedReader::work() {
  if (context_.topic_ids.empty()) return later(100 * kMilli, [this] { work(); });
  // The connection may have ended with a power loss, after which a page-cache topic reuses offsets.
  for (size_t i = 0; i < partitions_.size() && !final_; ++i) {
    if (!model_.topics()[partitions_[i].topic].synced) positions_[i] = 0;
  }
  fetch();
}

void CommittedReader::wait_for(const std::string& what, void (CommittedReader::*again)()) {
  if (world_.now_ns() >= deadline_ns_) return bug("a transaction is hanging in " + what);
  later(200 * kMilli, [this, again] { (this->*again)(); });
}

void CommittedReader::fetch() {
  if (current_ == partitions_.size()) return check_offsets();
  if (!final_ && !context_.producing) return;
  proto::FetchRequest::FetchPartition partition;
  partition.partition = partitions_[current_].index;
  partition.fetch_offset = positions_[current_];
  partition.partition_max_bytes = static_cast<int32_t>(world_.latency(1'000, 1 << 20));
  proto::FetchRequest::FetchTopic topic;
  topic.topic = model_.topics()[partitions_[current_].topic].name;
  topic.partitions = {&partition, 1};
  proto::FetchRequest request;
  request.max_wait_ms = final_ ? 0 : 200;
  request.min_bytes = 1;
  request.max_bytes = 1 << 20;
  request.isolation_level = 1;
  request.topics = {&topic, 1};
  go_to({std::string(topic.topic), partition.partition});
  link_.call(request, kCommittedFetchVersion, [this](proto::WireReader& in) {
    proto::FetchResponse response;
    if (!link_.decode(in, kCommittedFetchVersion, response)) return;
    if (response.responses.size() != 1 || response.responses[0].partitions.size() != 1) {
      return bug("the Fetch response has other partitions");
    }
    on_fetched(response.responses[0].partitions[0]);
  });
}

void CommittedReader::on_fetched(const PartitionData& data) {
  std::string partition = fmt::format("{}-{}", model_.topics()[partitions_[current_].topic].name, data.partition_index);
  if (data.error_code != 0) {
    // In a cluster, the broker may have become a follower that is being refilled.
    bool may_be_behind = context_.routes != nullptr && !final_;
    if (may_be_behind && data.error_code == proto::wire(ErrorCode::kOffsetOutOfRange)) return restart();
    if (context_.trouble.explains(static_cast<ErrorCode>(data.error_code))) return restart();
    if (context_.store_explains(static_cast<ErrorCode>(data.error_code))) return restart();
    return bug(fmt::format("{}: error {} at offset {}", partition, data.error_code, positions_[current_]));
  }
  if (!deliver(data)) return;
  if (!final_) {
    current_ = world_.below(partitions_.size());
    if (context_.bucket != nullptr && world_.chance(0.05)) positions_[current_] = 0;
    return later(world_.latency(kMilli, 200 * kMilli), [this] { fetch(); });
  }
  if (positions_[current_] >= data.high_watermark) {
    ++current_;
  } else if (positions_[current_] >= data.last_stable_offset) {
    return wait_for(fmt::format("{} at offset {}", partition, data.last_stable_offset), &CommittedReader::fetch);
  }
  fetch();
}

// Skips aborted transactions in the way that Apache Kafka's consumer does.
bool CommittedReader::deliver(const PartitionData& data) {
  std::multimap<int64_t, int64_t> upcoming;  // It maps the first offsets of aborted transactions to their producers.
  if (data.aborted_transactions) {
    for (const auto& one : *data.aborted_transactions) upcoming.emplace(one.first_offset, one.producer_id.value);
  }
  std::set<int64_t> aborting;
  proto::BatchIterator batches(context_.trouble.intact_prefix(data.records.bytes));
  while (auto batch = batches.next()) {
    if (batch->base_offset() != positions_[current_] || batch->last_offset() >= data.last_stable_offset) {
      bug(fmt::format("a fetch at offset {} with the last stable offset {} has returned a batch at offset {}",
                      positions_[current_], data.last_stable_offset, batch->base_offset()));
      return false;
    }
    positions_[current_] = batch->next_offset();
    for (; !upcoming.empty() && upcoming.begin()->first <= batch->last_offset(); upcoming.erase(upcoming.begin())) {
      aborting.insert(upcoming.begin()->second);
    }
    if (batch->control() && is_abort_marker(*batch)) aborting.erase(batch->producer_id());
    if (batch->control() || aborting.contains(batch->producer_id())) continue;
    auto read = read_batches(batch->bytes().first(batch->size()));
    if (!read) {
      bug(read.error());
      return false;
    }
    for (const RecordId& id : read->front().records) {
      model_.transactions().ended(id.producer, true, "a read_committed fetch");
      if (final_) delivered_.push_back(id);
    }
  }
  return true;
}

void CommittedReader::check_offsets() {
  if (unchecked_groups_.empty()) return check_offsets_topic();
  std::string group = *unchecked_groups_.begin();
  go_to(group_route(group));
  stable_offset_request(group, model_.topics().front().name)(link_, [this, group](const TransactionResponse& response) {
    if (response.error == ErrorCode::kUnstableOffsetCommit || response.error == ErrorCode::kCoordinatorLoadInProgress) {
      return wait_for("the offsets of " + group, &CommittedReader::check_offsets);
    }
    if (response.error != ErrorCode::kNone) return bug(fmt::format("OffsetFetch: {}", proto::wire(response.error)));
    model_.transactions().saw_stable_offset(group, response.offset);
    unchecked_groups_.erase(group);
    check_offsets();
  });
}

void CommittedReader::check_offsets_topic() {
  std::array indexes{offsets_partition_};
  go_to({"__consumer_offsets", offsets_partition_});
  proto::DescribeProducersRequest::TopicRequest topic{.name = "__consumer_offsets", .partition_indexes = indexes};
  proto::DescribeProducersRequest request;
  request.topics = {&topic, 1};
  link_.call(request, 0, [this](proto::WireReader& in) {
    proto::DescribeProducersResponse response;
    if (!link_.decode(in, 0, response)) return;
    if (response.topics.size() != 1) return bug("the DescribeProducers response has other topics");
    for (const auto& partition : response.topics[0].partitions) {
      if (partition.error_code != 0) return bug(fmt::format("DescribeProducers: error {}", partition.error_code));
      auto is_open = [](const auto& producer) { return producer.current_txn_start_offset >= 0; };
      if (std::ranges::any_of(partition.active_producers, is_open)) {
        return wait_for(fmt::format("__consumer_offsets-{}", partition.partition_index),
                        &CommittedReader::check_offsets_topic);
      }
    }
    if (++offsets_partition_ < kOffsetsPartitions) return check_offsets_topic();
    model_.transactions().compare(delivered_);
    finished_ = true;
  });
}

}  // namespace pelton::sim
