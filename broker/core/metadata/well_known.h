// Topic names and feature levels that have a fixed meaning in Apache Kafka's metadata.
#pragma once

#include <cstdint>
#include <string_view>

#include "reactor/base/uuid.h"

namespace pelton::broker {

inline constexpr std::string_view kMetadataTopic = "__cluster_metadata";
// This is Apache Kafka's fixed ID of the metadata topic, AAAAAAAAAAAAAAAAAAAAAQ.
inline constexpr Uuid kMetadataTopicId{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}};
inline constexpr std::string_view kOffsetsTopic = "__consumer_offsets";
inline constexpr std::string_view kTransactionsTopic = "__transaction_state";
inline constexpr std::string_view kShareStateTopic = "__share_group_state";
// Apache Kafka does not mark this topic as internal, because its brokers write to it as ordinary clients.
inline constexpr std::string_view kRemoteMetadataTopic = "__remote_log_metadata";

// Returns whether Metadata responses mark the topic as internal.
constexpr bool is_internal_topic(std::string_view name) {
  return name == kOffsetsTopic || name == kTransactionsTopic || name == kShareStateTopic;
}

inline constexpr std::string_view kMetadataVersionFeature = "metadata.version";
// These are the lowest and the highest level that Apache Kafka 4.4 supports.
inline constexpr int16_t kMinMetadataVersion = 7;
inline constexpr int16_t kMetadataVersion = 33;

inline constexpr std::string_view kTransactionVersionFeature = "transaction.version";
inline constexpr std::string_view kGroupVersionFeature = "group.version";
inline constexpr std::string_view kShareVersionFeature = "share.version";
inline constexpr std::string_view kStreamsVersionFeature = "streams.version";

}  // namespace pelton::broker
