// The requests that the consumer and the admin client share, as steps of a Call. Everything that a step takes by
// reference must stay valid until the call ends.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/call/caller.h"
#include "pelton/cluster.h"
#include "pelton/consumer.h"
#include "pelton/error.h"
#include "pelton/types.h"
#include "proto/messages/metadata.h"

namespace pelton::client::detail {

using OffsetMap = std::map<TopicPartition, int64_t>;
using CommitMap = std::map<TopicPartition, CommittedOffset>;
using TopicReply = proto::MetadataResponse::MetadataResponseTopic;

// These are the special timestamps of ListOffsets.
inline constexpr int64_t kLatestOffset = -1;
inline constexpr int64_t kEarliestOffset = -2;

std::string partition_name(const TopicPartition& partition);
// These reject what a request cannot encode.
Error check_name(std::string_view kind, std::string_view name);
Error check_partition(const TopicPartition& partition);
Error incomplete_response(std::string_view api);

// Fetches the metadata of the named topics, or of all topics if there is no list, and makes the brokers known.
void query_metadata(Call& call, std::optional<std::vector<std::string>> topics, bool auto_create,
                    std::move_only_function<void(const proto::MetadataResponse&)> then);
// Fetches the metadata of one topic. A topic with an error fails the attempt.
void query_topic(Call& call, const std::string& topic, bool auto_create,
                 std::move_only_function<void(const TopicReply&)> then);
// Returns the partitions in the order of their numbers.
std::vector<PartitionInfo> partitions_of(const TopicReply& topic);

// Calls `each` for every leader, with its partitions in sorted order. A partition without a leader fails the attempt.
void with_leaders(Call& call, const std::set<TopicPartition>& partitions,
                  std::move_only_function<void(int32_t leader, const std::vector<TopicPartition>&)> each);

struct OffsetQuery {
  int64_t timestamp = kLatestOffset;
  int32_t leader_epoch = -1;  // A broker that is in another epoch responds with a retriable error.
};
using OffsetQueries = std::map<TopicPartition, OffsetQuery>;

// Sends ListOffsets to one leader. If it responds, `each` runs once for every partition. The offset is -1 if no record
// has such a timestamp.
void query_offsets(Call& call, int32_t leader, OffsetQueries queries, bool read_committed,
                   std::move_only_function<void(const TopicPartition&, const Expected<OffsetAndTimestamp>&)> each);
// Finds the leaders, asks them and waits. Partitions without a matching record are absent from the result.
Expected<Consumer::TimedOffsets> list_offsets(Caller& caller, int64_t timeout_ms, OffsetMap timestamps,
                                              bool read_committed);
// Returns kEarliestOffset or kLatestOffset for each partition.
Expected<OffsetMap> list_offsets(Caller& caller, int64_t timeout_ms, const std::vector<TopicPartition>& partitions,
                                 int64_t which, bool read_committed);

void with_coordinator(Call& call, const std::string& group, std::move_only_function<void(int32_t broker)> then);
void with_transaction_coordinator(Call& call, const std::string& id, std::move_only_function<void(int32_t)> then);
// Adds the group's offsets for the partitions, or for all partitions if the pointer is null, to `result`.
// With `failures`, the error of a single partition goes there instead of failing the attempt.
// In both functions, a `member` without a member id stands for a client outside the group.
void query_committed(Call& call, const std::string& group, const std::vector<TopicPartition>* partitions,
                     CommitMap& result, const GroupMetadata& member = {}, PartitionErrors* failures = nullptr);
void commit_offsets(Call& call, const std::string& group, const CommitMap& offsets, const GroupMetadata& member);

}  // namespace pelton::client::detail
