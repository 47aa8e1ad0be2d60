// The part that OffsetCommit and TxnOffsetCommit share: it checks the topics and collects the partitions' errors.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "broker/coordinator/group/group_coordinator.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker {

template <class Decoded, class Response>
class OffsetCommitState {
 public:
  // Builds the response's topics, with the errors that need no coordinator. A `denial` other than kNone becomes the
  // error of every partition, and no topic is checked.
  OffsetCommitState(const BrokerShard& here, Request& request, const Decoded& decoded, bool uses_topic_ids,
                    proto::ErrorCode denial)
      : request_(request), decoded_(decoded), uses_topic_ids_(uses_topic_ids), denial_(denial) {
    size_t partitions = 0;
    for (const auto& topic : decoded.topics) partitions += topic.partitions.size();
    topics_ = request.arena().array<ResponseTopic>(decoded.topics.size());
    accepted_ = request.arena().array<group::OffsetCommitPartition>(partitions);
    size_t topics = 0;
    for (const auto& topic : decoded.topics) {
      // Apache Kafka omits a topic without partitions too.
      if (!topic.partitions.empty()) add_topic(*here.catalog, topic, topics_[topics++]);
    }
    topics_ = topics_.first(topics);
  }

  Request& request() const { return request_; }
  const Decoded& decoded() const { return decoded_; }
  // Returns the partitions that are left for the coordinator.
  std::span<const group::OffsetCommitPartition> accepted() const { return accepted_.first(accepted_count_); }

  // Responds with `error` for every accepted partition that has no error of its own.
  void respond(proto::ErrorCode error) {
    for (const auto& partition : accepted()) {
      if (*partition.error_code == 0) *partition.error_code = proto::wire(error);
    }
    Response response;
    response.topics = topics_;
    request_.respond_large(response);
  }

 private:
  using RequestTopic = decltype(Decoded::topics)::value_type;
  using ResponseTopic = decltype(Response::topics)::value_type;
  using ResponsePartition = decltype(ResponseTopic::partitions)::value_type;

  void add_topic(const CatalogSnapshot& catalog, const RequestTopic& requested, ResponseTopic& result) {
    using proto::ErrorCode;
    result.name = requested.name;
    result.topic_id = requested.topic_id;
    result.partitions = request_.arena().array<ResponsePartition>(requested.partitions.size());
    const TopicInfo* topic = uses_topic_ids_ ? catalog.find(requested.topic_id) : catalog.find(requested.name);
    std::string_view name = requested.name;
    // The snapshot may be gone when the name is used.
    if (uses_topic_ids_ && topic != nullptr) name = request_.arena().copy(std::string_view(topic->name));
    ErrorCode topic_error = ErrorCode::kNone;
    if (denial_ != ErrorCode::kNone) {
      topic_error = denial_;
    } else if (uses_topic_ids_ && topic == nullptr) {
      topic_error = ErrorCode::kUnknownTopicId;
    } else if (!authorize(request_, Operation::kRead, ResourceType::kTopic, name)) {
      topic_error = ErrorCode::kTopicAuthorizationFailed;
    }
    for (size_t i = 0; i < requested.partitions.size(); ++i) {
      const auto& partition = requested.partitions[i];
      ErrorCode error = topic_error;
      if (error == ErrorCode::kNone && (topic == nullptr || topic->partition(partition.partition_index) == nullptr)) {
        error = ErrorCode::kUnknownTopicOrPartition;
      }
      result.partitions[i].partition_index = partition.partition_index;
      result.partitions[i].error_code = proto::wire(error);
      if (error != ErrorCode::kNone) continue;
      accepted_[accepted_count_++] = {.topic = name,
                                      .topic_id = topic->id,
                                      .partition = partition.partition_index,
                                      .offset = partition.committed_offset,
                                      .leader_epoch = partition.committed_leader_epoch,
                                      .metadata = partition.committed_metadata,
                                      .error_code = &result.partitions[i].error_code};
    }
  }

  Request& request_;
  const Decoded& decoded_;
  const bool uses_topic_ids_;
  const proto::ErrorCode denial_;
  std::span<ResponseTopic> topics_;
  std::span<group::OffsetCommitPartition> accepted_;
  size_t accepted_count_ = 0;
};

}  // namespace pelton::broker
