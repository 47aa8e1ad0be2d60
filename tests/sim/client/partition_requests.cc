#include "tests/sim/client/partition_requests.h"

#include <optional>
#include <utility>

#include "proto/messages/alter_replica_log_dirs.h"
#include "proto/messages/delete_records.h"
#include "proto/messages/fetch.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/produce.h"

namespace pelton::sim {
namespace {

constexpr int32_t kBrokerTimeoutMs = 3'000;

TransactionResponse outcome(int16_t error, int64_t offset = -1) {
  return {.error = static_cast<proto::ErrorCode>(error), .offset = offset};
}

}  // namespace

TransactionRequest append_request(const Route& route, const std::vector<uint8_t>& batch, int16_t acks) {
  return [=](Link& link, TransactionHandler handler) {
    proto::ProduceRequest::PartitionProduceData partition{route.partition, proto::Records::of(batch)};
    proto::ProduceRequest::TopicProduceData topic{.name = route.topic, .partition_data = {&partition, 1}};
    proto::ProduceRequest request{.acks = acks, .timeout_ms = kBrokerTimeoutMs, .topic_data = {&topic, 1}};
    call_with<proto::ProduceResponse>(link, request, 11, std::move(handler), [](const auto& response) {
      const auto& result = only_entry(only_entry(response.responses).partition_responses);
      return outcome(result.error_code, result.base_offset);
    });
  };
}

TransactionRequest offset_request(const Route& route, int64_t timestamp) {
  return [=](Link& link, TransactionHandler handler) {
    proto::ListOffsetsRequest::ListOffsetsPartition partition{.partition_index = route.partition,
                                                              .timestamp = timestamp};
    proto::ListOffsetsRequest::ListOffsetsTopic topic{route.topic, {&partition, 1}};
    proto::ListOffsetsRequest request{.replica_id = proto::BrokerId{-1}, .topics = {&topic, 1}};
    call_with<proto::ListOffsetsResponse>(link, request, 7, std::move(handler), [](const auto& response) {
      const auto& result = only_entry(only_entry(response.topics).partitions);
      return outcome(result.error_code, result.offset);
    });
  };
}

TransactionRequest read_request(const Route& route, int64_t offset, const std::function<void(Bytes)>& on_records,
                                int32_t max_wait_ms, bool read_committed) {
  return [=](Link& link, TransactionHandler handler) {
    proto::FetchRequest::FetchPartition partition{
        .partition = route.partition, .fetch_offset = offset, .partition_max_bytes = 1 << 20};
    proto::FetchRequest::FetchTopic topic{.topic = route.topic, .partitions = {&partition, 1}};
    proto::FetchRequest request{.max_wait_ms = max_wait_ms, .min_bytes = 1, .topics = {&topic, 1}};
    request.isolation_level = read_committed ? 1 : 0;
    call_with<proto::FetchResponse>(link, request, 12, std::move(handler), [on_records](const auto& response) {
      const auto& result = only_entry(only_entry(response.responses).partitions);
      on_records(result.records.bytes);
      return outcome(result.error_code, result.high_watermark);
    });
  };
}

TransactionRequest delete_records_request(const Route& route, int64_t offset) {
  return [=](Link& link, TransactionHandler handler) {
    proto::DeleteRecordsRequest::DeleteRecordsPartition partition{route.partition, offset};
    proto::DeleteRecordsRequest::DeleteRecordsTopic topic{route.topic, {&partition, 1}};
    proto::DeleteRecordsRequest request{{&topic, 1}, kBrokerTimeoutMs};
    call_with<proto::DeleteRecordsResponse>(link, request, 2, std::move(handler), [](const auto& response) {
      return outcome(only_entry(only_entry(response.topics).partitions).error_code);
    });
  };
}

TransactionRequest move_log_request(const Route& route, const std::string& directory) {
  return [=](Link& link, TransactionHandler handler) {
    int32_t index = route.partition;
    proto::AlterReplicaLogDirsRequest::AlterReplicaLogDirTopic topic{route.topic, {&index, 1}};
    proto::AlterReplicaLogDirsRequest::AlterReplicaLogDir target{directory, {&topic, 1}};
    proto::AlterReplicaLogDirsRequest request{{&target, 1}};
    call_with<proto::AlterReplicaLogDirsResponse>(link, request, 2, std::move(handler), [](const auto& response) {
      return outcome(only_entry(only_entry(response.results).partitions).error_code);
    });
  };
}

TransactionRequest metadata_request(const std::function<void(const proto::MetadataResponse&)>& on_metadata) {
  return [=](Link& link, TransactionHandler handler) {
    proto::MetadataRequest request{.topics = std::nullopt};
    call_with<proto::MetadataResponse>(link, request, 12, std::move(handler), [on_metadata](const auto& response) {
      on_metadata(response);
      return outcome(0);
    });
  };
}

}  // namespace pelton::sim
