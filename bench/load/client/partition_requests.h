// Produce and Fetch requests for partition 0 of one topic, and what is looked at in their answers.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "bench/load/client/kafka_client.h"
#include "proto/messages/fetch.h"
#include "proto/messages/produce.h"
#include "reactor/base/uuid.h"

namespace pelton::bench {

struct Topic {
  std::string name;
  Uuid id;  // Newer versions of Produce and Fetch name a topic by its id.
};

// One batch of `records` records with values of `value_bytes` bytes.
std::vector<uint8_t> make_batch(int32_t records, size_t value_bytes);

// A Produce request for one partition. It points into itself, the topic and the batch.
struct PartitionProduce {
  PartitionProduce(const Topic& topic, int32_t partition, int16_t acks, Bytes batch);
  PartitionProduce(const PartitionProduce&) = delete;

  proto::ProduceRequest::PartitionProduceData data;
  proto::ProduceRequest::TopicProduceData of_topic;
  proto::ProduceRequest request;
};
// A Produce frame, made once and sent often.
std::vector<uint8_t> produce_frame(const KafkaClient& client, const Topic& topic, int32_t partition,
                                   int16_t acks, Bytes batch);
// Fails on an error code; the base offset.
int64_t produced_at(const proto::ProduceResponse& response);

struct FetchLimits {
  int32_t max_wait_ms = 500;
  int32_t min_bytes = 1;
  int32_t max_bytes = 1 << 20;  // of the partition
};
// A Fetch request for one partition. It points into itself and the topic.
struct PartitionFetch {
  PartitionFetch(const Topic& topic, int32_t partition, int64_t offset, FetchLimits limits);
  PartitionFetch(const PartitionFetch&) = delete;

  proto::FetchRequest::FetchPartition wanted;
  proto::FetchRequest::FetchTopic of_topic;
  proto::FetchRequest request;
};
std::vector<uint8_t> fetch_frame(const KafkaClient& client, const Topic& topic, int32_t partition, int64_t offset,
                                 FetchLimits limits);
void send_fetch(KafkaClient& client, const Topic& topic, int32_t partition, int64_t offset,
                FetchLimits limits);
// Fails on an error code; the records, empty when the wait expired.
Bytes fetched_records(const proto::FetchResponse& response);
// The offset after the last whole batch; `otherwise` when there is none.
int64_t offset_after(Bytes records, int64_t otherwise);

}  // namespace pelton::bench
