// Types that the producer, the consumer and the admin client share.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace pelton::client {

// A view of a key or value. std::nullopt is Kafka's null, which differs from an empty string.
using NullableBytes = std::optional<std::string_view>;

struct Header {
  std::string_view key;
  NullableBytes value;
};

struct TopicPartition {
  std::string topic;
  int32_t partition = 0;

  friend bool operator==(const TopicPartition& a, const TopicPartition& b) {
    return a.partition == b.partition && a.topic == b.topic;
  }
  friend bool operator!=(const TopicPartition& a, const TopicPartition& b) { return !(a == b); }
  friend bool operator<(const TopicPartition& a, const TopicPartition& b) {
    return std::tie(a.topic, a.partition) < std::tie(b.topic, b.partition);
  }
};

struct PartitionInfo {
  int32_t partition = 0;
  int32_t leader = -1;  // This is -1 while the partition has no leader.
  int32_t leader_epoch = -1;
  std::vector<int32_t> replicas;
  std::vector<int32_t> in_sync_replicas;
};

struct CommittedOffset {
  int64_t offset = -1;  // The offset of the next record to consume.
  std::string metadata;
  int32_t leader_epoch = -1;
};

// Identifies a consumer to its group, so that a transaction cannot commit offsets for a member that was fenced.
struct GroupMetadata {
  std::string group_id;
  std::string member_id{};    // This is empty for a consumer that assigns its partitions itself.
  int32_t member_epoch = -1;  // The generation of a classic group.
  std::optional<std::string> instance_id{};
};

}  // namespace pelton::client
