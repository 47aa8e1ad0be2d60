// Iterates over the records that a read of __remote_log_metadata has returned. Any thread may call it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "storage/remote/metadata_snapshot.h"

namespace pelton::broker {

using MetadataVisitor = std::function<void(int64_t offset, Bytes value)>;

// Stops at a batch that is incomplete or invalid, or that starts at or after `end`. Returns the last batch before it.
std::optional<storage::MetadataBatchId> visit_metadata_records(Bytes batches, const MetadataVisitor& visit,
                                                               int64_t end = INT64_MAX);

}  // namespace pelton::broker
