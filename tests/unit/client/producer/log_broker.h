// LogBroker: a fake broker that stores produced batches, checks their sequences as Kafka does, and injects faults.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "pelton/producer.h"
#include "proto/messages/error_code.h"
#include "proto/messages/init_producer_id.h"
#include "proto/messages/produce.h"
#include "proto/records/batch.h"
#include "tests/unit/client/fake_broker.h"

namespace pelton::client::test {

struct Fault {
  enum Kind { kNone, kReject, kStoreAndDisconnect, kIgnore, kOmitPartition };
  Kind kind = kNone;
  proto::ErrorCode code = proto::ErrorCode::kNone;
  int32_t new_leader = -1;
};

struct StoredBatch {
  int64_t offset = 0;
  int32_t count = 0;
  size_t bytes = 0;
  int64_t producer_id = 0;
  int16_t epoch = 0;
  int32_t sequence = 0;
  proto::Codec codec{};
};

struct StoredLog {
  std::vector<StoredBatch> batches;
  std::vector<std::string> values;
  std::vector<std::string> keys_and_headers;  // Each reads "key|name=value|name=value", with "null" for a null.
};

// It serves the topic "t".
class LogBroker {
 public:
  explicit LogBroker(int32_t partitions = 1, int32_t id = 0) : fake(id) {
    metadata.brokers = {fake.entry()};
    for (int32_t index = 0; index < partitions; ++index) metadata.topics["t"].partitions.push_back({index, id, 0});
    fake.set_metadata(metadata);
    fake.on(proto::ApiKey::kInitProducerId, [this](FakeExchange& exchange) {
      std::lock_guard lock(mutex_);
      exchange.respond(proto::InitProducerIdResponse{.producer_id = proto::ProducerId(next_producer_id_++)});
    });
    fake.on(proto::ApiKey::kProduce, [this](FakeExchange& exchange) { produce(exchange); });
  }

  Producer producer(Properties properties = {}, ProducerOptions options = {}) const {
    properties.set("bootstrap.servers", fake.address());
    if (!properties.entries().contains("retry.backoff.ms")) properties.set("retry.backoff.ms", "1");
    Expected<Producer> created = Producer::create(properties, std::move(options));
    CHECK(static_cast<bool>(created), "the test's properties are valid");
    return *std::move(created);
  }

  // Each fault applies to one Produce request, in this order.
  void inject(std::deque<Fault> faults) {
    std::lock_guard lock(mutex_);
    faults_ = std::move(faults);
  }
  void limit_batches(size_t bytes) {
    std::lock_guard lock(mutex_);
    max_batch_bytes_ = bytes;
  }
  void erase_logs() {
    std::lock_guard lock(mutex_);
    logs_.clear();
  }
  StoredLog log(int32_t partition = 0) {
    std::lock_guard lock(mutex_);
    return logs_[partition];
  }
  // Returns the partitions of each Produce request.
  std::vector<std::vector<int32_t>> requests() {
    std::lock_guard lock(mutex_);
    return requests_;
  }

 private:
  using Code = proto::ErrorCode;
  using Result = proto::ProduceResponse::PartitionProduceResponse;

  void produce(FakeExchange& exchange) {
    auto request = exchange.decode<proto::ProduceRequest>();
    std::lock_guard lock(mutex_);
    Fault fault;
    if (!faults_.empty()) {
      fault = faults_.front();
      faults_.pop_front();
    }
    if (fault.kind == Fault::kIgnore) return;
    std::vector<Result> results;
    requests_.emplace_back();
    for (const auto& partition : request.topic_data[0].partition_data) {
      requests_.back().push_back(partition.index);
      if (fault.kind == Fault::kOmitPartition) continue;
      Result result{.index = partition.index, .current_leader = {proto::BrokerId(fault.new_leader), 1}};
      Code code =
          fault.kind == Fault::kReject ? fault.code : append(logs_[partition.index], partition.records.bytes, result);
      result.error_code = proto::wire(code);
      results.push_back(result);
    }
    if (fault.kind == Fault::kStoreAndDisconnect) return exchange.disconnect();
    proto::ProduceResponse::TopicProduceResponse topic{"t", request.topic_data[0].topic_id, results};
    if (request.acks != 0) exchange.respond(proto::ProduceResponse{.responses = {&topic, 1}});
  }

  Code append(StoredLog& log, Bytes bytes, Result& result) const {
    auto batch = proto::validate(bytes);
    CHECK(batch.has_value(), "the producer's batch is valid");
    if (bytes.size() > max_batch_bytes_) return Code::kMessageTooLarge;
    if (batch->has_producer_id() && !log.batches.empty() && log.batches.back().producer_id == batch->producer_id()) {
      for (size_t i = log.batches.size() - std::min<size_t>(log.batches.size(), 5); i < log.batches.size(); ++i) {
        const StoredBatch& old = log.batches[i];
        result.base_offset = old.offset;
        if (old.epoch == batch->producer_epoch() && old.sequence == batch->base_sequence() &&
            old.count == batch->count()) {
          return Code::kNone;
        }
      }
      const StoredBatch& last = log.batches.back();
      if (batch->producer_epoch() < last.epoch) return Code::kInvalidProducerEpoch;
      int32_t expected = batch->producer_epoch() == last.epoch ? last.sequence + last.count : 0;
      if (batch->base_sequence() != expected) return Code::kOutOfOrderSequenceNumber;
    }
    result.base_offset = static_cast<int64_t>(log.values.size());
    log.batches.push_back({result.base_offset, batch->count(), bytes.size(), batch->producer_id(),
                           batch->producer_epoch(), batch->base_sequence(), batch->codec()});
    std::vector<uint8_t> plain;
    CHECK(proto::decompress(batch->codec(), batch->records_bytes(), size_t{1} << 30, plain).has_value());
    proto::RecordIterator records(plain, batch->count());
    auto text = [](const auto& field) { return std::string(field ? as_text(*field) : "null"); };
    for (proto::RecordView record; records.next(record);) {
      log.values.push_back(text(record.value));
      std::string& rest = log.keys_and_headers.emplace_back(text(record.key));
      proto::RecordHeaderIterator headers = record.headers();
      for (proto::RecordHeader header; headers.next(header);) {
        rest.append("|").append(as_text(header.key)).append("=").append(text(header.value));
      }
    }
    CHECK(records.status().has_value(), "the producer's records are valid");
    return Code::kNone;
  }

  std::mutex mutex_;
  std::deque<Fault> faults_;
  std::map<int32_t, StoredLog> logs_;
  std::vector<std::vector<int32_t>> requests_;
  size_t max_batch_bytes_ = SIZE_MAX;
  int64_t next_producer_id_ = 7;

 public:
  FakeMetadata metadata;
  FakeBroker fake;  // It is destroyed first, because its threads use the other members.
};

// Collects outcomes in the order of their callbacks. Read it on the polling thread, or after a flush.
struct Outcomes {
  DeliveryCallback callback(std::string value) {
    return [this, value = std::move(value)](const RecordMetadata& metadata, const Error& error) {
      values.push_back(value);
      offsets.push_back(metadata.offset);
      codes.push_back(error.code());
      possibly_written.push_back(metadata.possibly_written);
      last_message = error.message();
    };
  }
  void send(Producer& producer, const std::vector<std::string>& records) {
    for (const std::string& value : records) producer.send({.topic = "t", .value = value}, callback(value));
  }

  std::vector<std::string> values;
  std::vector<int64_t> offsets;
  std::vector<ErrorCode> codes;
  std::vector<bool> possibly_written;
  std::string last_message;
};

// Returns values that start with consecutive numbers.
inline std::vector<std::string> numbered(int count, size_t bytes = 8, int first = 0) {
  std::vector<std::string> values;
  for (int i = 0; i < count; ++i) values.emplace_back(std::to_string(first + i)).resize(bytes, '.');
  return values;
}

// Polls a producer without a thread until the condition holds.
template <class Condition>
void poll_until(Producer& producer, const Condition& condition) {
  auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!condition()) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    producer.poll(std::chrono::milliseconds(10));
  }
}

inline void poll_until_flushed(Producer& producer) {
  poll_until(producer, [&] { return !producer.flush(); });
}

}  // namespace pelton::client::test
