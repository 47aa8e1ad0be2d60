// The keys of a segment's objects, in the layout of Aiven's plug-in for Apache Kafka:
// <prefix><topic>-<topic id>/<partition>/<20-digit start offset>-<segment id>.<suffix>
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/remote/remote_segment.h"

namespace pelton::storage {

enum class ObjectKind : uint8_t { kLog, kIndexes, kManifest };
// This is the order of an upload. The manifest comes last because it marks a complete copy.
inline constexpr std::array kObjectKinds{ObjectKind::kLog, ObjectKind::kIndexes, ObjectKind::kManifest};

struct ObjectName {
  RemotePartition partition;
  int64_t start_offset = 0;
  Uuid segment_id;
  ObjectKind kind = ObjectKind::kLog;
};

// The segment's custom metadata can override the prefix and the rest of the name.
std::string object_key(std::string_view prefix, const RemotePartition& partition, const RemoteSegment& segment,
                       ObjectKind kind);
// Returns what the keys of a partition begin with, including the last slash.
std::string partition_key_prefix(std::string_view prefix, const RemotePartition& partition);
// Returns nothing for a key of another form.
std::optional<ObjectName> parse_object_key(std::string_view prefix, std::string_view key);

}  // namespace pelton::storage
