// The part that OffsetCommit and TxnOffsetCommit share: it checks the topics and collects the partitions' errors.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>

#include "broker/coordinator/group/group_coordinator.h"
#include "broker/core/request/passes.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker {

template <class Decoded, class Response>
class OffsetCommitState {
 public:
  // A `denial` other than kNone becomes the error of every partition, and no topic is checked.
  OffsetCommitState(Request& request, const Decoded& decoded, bool uses_topic_ids, proto::ErrorCode denial)
      : request_(request), decoded_(decoded), uses_topic_ids_(uses_topic_ids), denial_(denial) {
    size_t partitions = 0;
    for (const auto& topic : decoded.topics) partitions += topic.partitions.size();
    topics_ = request.reserve_states<ResponseTopic>(decoded.topics.size());
    accepted_ = request.reserve_states<group::OffsetCommitPartition>(partitions);
  }

  // Builds the response's topics, with the errors that need no coordinator. Returns false if it needs another step.
  [[nodiscard]] bool check_topics(const CatalogSnapshot& catalog) {
    Passes passes(request_, position_, topics_.size() + accepted_.size());
    passes.nested(
        decoded_.topics.size(), [&](size_t topic) { return add_topic(catalog, decoded_.topics[topic]); },
        [&](size_t topic, size_t index, size_t /*total*/) { add_partition(decoded_.topics[topic], index); });
    return passes.finish();
  }

  Request& request() const { return request_; }
  const Decoded& decoded() const { return decoded_; }
  // Returns the partitions that are left for the coordinator.
  std::span<const group::OffsetCommitPartition> accepted() const { return accepted_.first(accepted_count_); }

  // Responds with `error` for every accepted partition that has no error of its own.
  void respond(proto::ErrorCode error) {
    if (error != proto::ErrorCode::kNone) {
      for (const auto& partition : accepted()) {
        if (*partition.error_code == 0) *partition.error_code = proto::wire(error);
      }
    }
    Response response;
    response.topics = topics_.first(topic_count_);
    request_.respond_large(response);
  }

 private:
  using RequestTopic = decltype(Decoded::topics)::value_type;
  using ResponseTopic = decltype(Response::topics)::value_type;
  using ResponsePartition = decltype(ResponseTopic::partitions)::value_type;

  // It describes the topic whose partitions are being added. The catalog may be replaced between two steps.
  struct CheckedTopic {
    std::string_view name;
    Uuid id;
    size_t partition_count = 0;
    proto::ErrorCode error = proto::ErrorCode::kNone;
  };

  // Returns the number of requested partitions.
  size_t add_topic(const CatalogSnapshot& catalog, const RequestTopic& requested) {
    using proto::ErrorCode;
    // Apache Kafka omits a topic without partitions too.
    if (requested.partitions.empty()) return 0;
    ResponseTopic& result = *std::construct_at(&topics_[topic_count_++]);
    result.name = requested.name;
    result.topic_id = requested.topic_id;
    result.partitions = request_.arena().array<ResponsePartition>(requested.partitions.size());
    const TopicInfo* topic = uses_topic_ids_ ? catalog.find(requested.topic_id) : catalog.find(requested.name);
    current_ = {.name = requested.name};
    if (topic != nullptr) {
      if (uses_topic_ids_) current_.name = request_.arena().copy(std::string_view(topic->name));
      current_.id = topic->id;
      current_.partition_count = topic->partitions.size();
    }
    if (denial_ != ErrorCode::kNone) {
      current_.error = denial_;
    } else if (uses_topic_ids_ && topic == nullptr) {
      current_.error = ErrorCode::kUnknownTopicId;
    } else if (!authorize(request_, Operation::kRead, ResourceType::kTopic, current_.name)) {
      current_.error = ErrorCode::kTopicAuthorizationFailed;
    }
    return requested.partitions.size();
  }

  void add_partition(const RequestTopic& requested, size_t index) {
    using proto::ErrorCode;
    const auto& partition = requested.partitions[index];
    const int32_t number = partition.partition_index;
    ErrorCode error = current_.error;
    if (error == ErrorCode::kNone && (number < 0 || std::cmp_greater_equal(number, current_.partition_count)))
      error = ErrorCode::kUnknownTopicOrPartition;
    ResponsePartition& result = topics_[topic_count_ - 1].partitions[index];
    result.partition_index = number;
    result.error_code = proto::wire(error);
    if (error != ErrorCode::kNone) return;
    std::construct_at(&accepted_[accepted_count_++],
                      group::OffsetCommitPartition{.topic = current_.name,
                                                   .topic_id = current_.id,
                                                   .partition = number,
                                                   .offset = partition.committed_offset,
                                                   .leader_epoch = partition.committed_leader_epoch,
                                                   .metadata = partition.committed_metadata,
                                                   .error_code = &result.error_code});
  }

  Request& request_;
  const Decoded& decoded_;
  const bool uses_topic_ids_;
  const proto::ErrorCode denial_;
  Passes::Position position_;
  CheckedTopic current_;
  // Only the counted elements of these two arrays are constructed.
  static_assert(std::is_trivially_destructible_v<ResponseTopic> &&
                std::is_trivially_destructible_v<group::OffsetCommitPartition>);
  std::span<ResponseTopic> topics_;
  std::span<group::OffsetCommitPartition> accepted_;
  size_t topic_count_ = 0;
  size_t accepted_count_ = 0;
};

}  // namespace pelton::broker
