// Names of partition directories: <topic>-<partition>, and with .<32 hex>-delete, -future, -stray behind.
// Pure functions, any shard.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "reactor/base/uuid.h"
#include "storage/file/log_types.h"

namespace pelton::storage {

inline constexpr const char* kMetadataLog = "__cluster_metadata-0";

std::optional<TopicPartition> parse_partition_directory(std::string_view name);
// Parses the name of the copy that Apache Kafka builds while it moves a replica. A long topic name is shortened in it.
std::optional<TopicPartition> parse_future_directory(std::string_view name);
// A long topic name is shortened in the result.
std::optional<TopicPartition> parse_stray_directory(std::string_view name);
// Returns whether a broker stores files of this name in a partition's directory.
bool is_partition_file(std::string_view name);
// A directory whose deletion had begun.
bool is_deleted_directory(std::string_view name);
// At most 255 bytes, what file systems allow: a long topic name is cut.
std::string deleted_directory_name(const TopicPartition& id, const Uuid& unique);
std::string stray_directory_name(const TopicPartition& id, const Uuid& unique);
// Returns the -stray name of a reassigned replica whose files wait for another replica's report.
std::string reassigned_directory_name(const TopicPartition& id, Uuid topic_id);
std::string future_directory_name(const TopicPartition& id, const Uuid& unique);
// Returns the -delete name that the source of a move gets, given the -future name of its copy.
std::string moved_source_name(std::string_view future_name);

}  // namespace pelton::storage
