// The records of __remote_log_metadata.
//
// The key is null. The value is three unsigned varints (frame version 1, type, version 0) and a message of
// proto/schema/record/remote_log_records.schema.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "reactor/base/result.h"
#include "storage/remote/remote_segment.h"

namespace pelton::storage {

struct RemoteRecord {
  RemotePartition partition;
  RemoteSegment segment;  // It is an argument for RemoteSegments::apply(), and complete only in state kCopyStarted.
};

// State kCopyStarted gives the record that adds a segment, and every other state gives an update.
std::vector<uint8_t> encode_remote_record(const RemotePartition& partition, const RemoteSegment& segment);
// Returns nothing for a known type of record that changes no segment.
Result<std::optional<RemoteRecord>, std::string> decode_remote_record(std::span<const uint8_t> value);
// Returns the partition of the metadata topic that holds the records of a partition.
int32_t remote_metadata_partition(Uuid topic_id, int32_t index, int32_t metadata_partitions);

}  // namespace pelton::storage
