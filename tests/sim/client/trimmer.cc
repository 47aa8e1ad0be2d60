#include "tests/sim/client/trimmer.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <vector>

#include "proto/messages/create_topics.h"
#include "proto/messages/delete_records.h"
#include "proto/messages/error_code.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/produce.h"
#include "proto/records/batch.h"
#include "tests/sim/client/records.h"

namespace pelton::sim {

void Trimmer::work() {
  later(world_.latency(20 * kMilli, 500 * kMilli), [this] { act(); });
}

void Trimmer::act() {
  if (!context_.producing) return settled() ? work() : find_start();
  if (world_.now_ns() < paused_until_ns_) return work();
  if (!created_) return create();
  uint64_t choice = world_.below(100);
  if (choice < 75) return produce();
  if (choice < 85) return delete_records();
  if (choice < 98) return find_start();
  paused_until_ns_ = world_.now_ns() + world_.between(3 * kSecond, 15 * kSecond);
  work();
}

bool Trimmer::failed(int16_t code, const char* request) {
  auto error = static_cast<proto::ErrorCode>(code);
  if (error == proto::ErrorCode::kNone) return false;
  bool expected = context_.trouble.explains(error) ||
                  (context_.trouble.shows() && error == proto::ErrorCode::kNotController) ||
                  (context_.trouble.stalls() && error == proto::ErrorCode::kRequestTimedOut);
  if (!expected) bug(fmt::format("{}: unexpected error {}", request, code));
  restart();
  return true;
}

void Trimmer::create() {
  constexpr int16_t kCreateTopicsVersion = 7;
  std::string retention = std::to_string(kRetentionMs);
  std::array<proto::CreateTopicsRequest::CreatableTopicConfig, 4> configs = {{
      {.name = "flush.messages", .value = "1"},
      {.name = "retention.ms", .value = retention},
      {.name = "segment.ms", .value = world_.chance(0.5) ? "100" : "1000"},
      {.name = "file.delete.delay.ms", .value = world_.chance(0.5) ? "0" : "2000"},
  }};
  proto::CreateTopicsRequest::CreatableTopic topic;
  topic.name = topic_;
  topic.num_partitions = 1;
  topic.replication_factor = 1;
  topic.configs = configs;
  proto::CreateTopicsRequest request;
  request.topics = {&topic, 1};
  link_.call(request, kCreateTopicsVersion, [this](proto::WireReader& in) {
    proto::CreateTopicsResponse response;
    if (!link_.decode(in, kCreateTopicsVersion, response)) return;
    int16_t code = response.topics[0].error_code;
    // A topic that exists only because of an unacknowledged request may not be durable, so the client picks a new name.
    if (static_cast<proto::ErrorCode>(code) == proto::ErrorCode::kTopicAlreadyExists) {
      topic_ += "x";
      return work();
    }
    if (failed(code, "CreateTopics")) return;
    created_ = true;
    work();
  });
}

void Trimmer::produce() {
  constexpr int16_t kProduceByNameVersion = 9;
  Acknowledged record{next_number_++, world_.wall_ms()};
  std::vector<uint8_t> value = record_value({UINT32_MAX, 0, record.number}, world_.latency(10, 5'000));
  proto::BatchBuilder builder;
  builder.append(record.timestamp_ms, std::nullopt, Bytes(value));
  std::vector<uint8_t> batch;
  if (!builder.build(batch)) return bug("cannot build a batch");
  proto::ProduceRequest::PartitionProduceData data{0, proto::Records::of(batch)};
  proto::ProduceRequest::TopicProduceData topic;
  topic.name = topic_;
  topic.partition_data = {&data, 1};
  proto::ProduceRequest request;
  request.acks = -1;
  request.timeout_ms = 30'000;
  request.topic_data = {&topic, 1};
  link_.call(request, kProduceByNameVersion, [this, record](proto::WireReader& in) {
    proto::ProduceResponse response;
    if (!link_.decode(in, kProduceByNameVersion, response)) return;
    const auto& result = response.responses[0].partition_responses[0];
    if (failed(result.error_code, "Produce")) return;
    if (result.base_offset < acknowledged_end())
      return bug(fmt::format("offset {} is reused; the log ended at {}", result.base_offset, acknowledged_end()));
    records_[result.base_offset] = record;
    work();
  });
}

void Trimmer::delete_records() {
  constexpr int16_t kDeleteRecordsVersion = 2;
  int64_t offset = std::max<int64_t>(acknowledged_end() - static_cast<int64_t>(world_.latency(0, 5) * 8), 0);
  if (world_.chance(0.7)) offset = static_cast<int64_t>(world_.below(static_cast<uint64_t>(offset) + 1));
  requested_start_ = std::max(requested_start_, offset);
  proto::DeleteRecordsRequest::DeleteRecordsPartition partition{.partition_index = 0, .offset = offset};
  proto::DeleteRecordsRequest::DeleteRecordsTopic topic{.name = topic_, .partitions = {&partition, 1}};
  proto::DeleteRecordsRequest request{.topics = {&topic, 1}, .timeout_ms = 30'000};
  link_.call(request, kDeleteRecordsVersion, [this, offset](proto::WireReader& in) {
    proto::DeleteRecordsResponse response;
    if (!link_.decode(in, kDeleteRecordsVersion, response)) return;
    if (failed(response.topics[0].partitions[0].error_code, "DeleteRecords")) return;
    acknowledged_start_ = std::max(acknowledged_start_, offset);
    world_.count(Fault::kDeleteRecords);
    world_.trace("records deleted", static_cast<uint64_t>(offset));
    work();
  });
}

void Trimmer::find_start() {
  constexpr int16_t kListOffsetsVersion = 7;
  constexpr int64_t kEarliest = -2;
  proto::ListOffsetsRequest::ListOffsetsPartition partition;
  partition.timestamp = kEarliest;
  proto::ListOffsetsRequest::ListOffsetsTopic topic{.name = topic_, .partitions = {&partition, 1}};
  proto::ListOffsetsRequest request;
  request.replica_id = proto::BrokerId(-1);
  request.topics = {&topic, 1};
  link_.call(request, kListOffsetsVersion, [this](proto::WireReader& in) {
    proto::ListOffsetsResponse response;
    if (!link_.decode(in, kListOffsetsVersion, response)) return;
    const auto& result = response.topics[0].partitions[0];
    if (failed(result.error_code, "ListOffsets")) return;
    check_start(result.offset);
    read_from(result.offset);
  });
}

bool Trimmer::may_be_deleted_below(int64_t end) const {
  for (auto at = records_.lower_bound(requested_start_); at != records_.end() && at->first < end; ++at)
    if (world_.wall_ms() - at->second.timestamp_ms < kRetentionMs) return false;
  return true;
}

void Trimmer::check_start(int64_t start) {
  if (start < acknowledged_start_)
    return bug(fmt::format("the log starts at {}, but the records below {} were deleted", start, acknowledged_start_));
  if (!may_be_deleted_below(start)) return bug(fmt::format("the log starts at {}, after an unexpired record", start));
  if (start > std::max(requested_start_, seen_start_)) world_.count(Fault::kRetention);
  seen_start_ = std::max(seen_start_, start);
}

void Trimmer::read_from(int64_t offset) {
  constexpr int16_t kFetchByNameVersion = 12;
  proto::FetchRequest::FetchPartition partition;
  partition.fetch_offset = offset;
  partition.partition_max_bytes = 1 << 20;
  proto::FetchRequest::FetchTopic topic;
  topic.topic = topic_;
  topic.partitions = {&partition, 1};
  proto::FetchRequest request;
  request.max_bytes = 1 << 20;
  request.topics = {&topic, 1};
  link_.call(request, kFetchByNameVersion, [this, offset](proto::WireReader& in) {
    proto::FetchResponse response;
    if (!link_.decode(in, kFetchByNameVersion, response)) return;
    const auto& data = response.responses[0].partitions[0];
    // Retention may have passed the offset in the meantime.
    if (static_cast<proto::ErrorCode>(data.error_code) == proto::ErrorCode::kOffsetOutOfRange) return work();
    if (!failed(data.error_code, "Fetch")) check_records(data, offset);
  });
}

void Trimmer::check_records(const proto::FetchResponse::PartitionData& data, int64_t offset) {
  if (data.high_watermark < acknowledged_end())
    return bug(fmt::format("the log ends at {}, but {} was acknowledged", data.high_watermark, acknowledged_end() - 1));
  // The gap that is described below gets a placeholder if it is at the log's end.
  const auto first = proto::BatchIterator(data.records.bytes).next();
  if (first && first->count() == 0 && first->base_offset() == offset && may_be_deleted_below(first->next_offset()))
    return read_from(first->next_offset());
  auto batches = read_batches(data.records.bytes);
  if (!batches) return bug(batches.error());
  for (const FetchedBatch& batch : *batches) {
    // A power loss can undo the deletion of one segment and keep that of the next.
    if (batch.base_offset > offset && may_be_deleted_below(batch.base_offset)) offset = batch.base_offset;
    if (batch.base_offset != offset) return bug(fmt::format("offset {} follows {}", batch.base_offset, offset - 1));
    auto known = records_.find(offset++);
    if (known != records_.end() && known->second.number != batch.records.front().number)
      return bug(fmt::format("offset {} has another record than was acknowledged", batch.base_offset));
  }
  if (offset < data.high_watermark) return read_from(offset);
  checked_ = !context_.producing;
  work();
}

}  // namespace pelton::sim
