#include "broker/replica/maintenance/compaction_warnings.h"

#include <cstddef>
#include <string_view>

#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

using UnreadableKind = storage::UnreadableData::Kind;

// Beyond this number of places the memory starts again, so a place may be logged a second time.
constexpr size_t kMaxLoggedPlaces = 10'000;

std::string_view describe_unreadable(UnreadableKind kind) {
  switch (kind) {
    case UnreadableKind::kCorruptBatch:
      return "the batch is corrupt (bad CRC or header). Compaction keeps it and the tombstones after it";
    case UnreadableKind::kBadRecords:
      return "the records of the batch cannot be decoded. Compaction keeps them and the tombstones after them";
    case UnreadableKind::kBadFraming:
      return "the data is not a valid record batch. Compaction cannot get past it and tries again every hour";
    case UnreadableKind::kTransactionIndex:
      return "the transaction index is damaged or contradicts the log. Compaction cannot get past it and tries again "
             "every hour";
  }
  return "";
}

std::string_view repair_of_unreadable(UnreadableKind kind) {
  return kind == UnreadableKind::kTransactionIndex ? "rebuild the index" : "drop only the damaged batches";
}

}  // namespace

void CompactionWarnings::log_new(Uuid topic_id, const storage::TopicPartition& id,
                                 std::span<const storage::UnreadableData> found) {
  for (const storage::UnreadableData& data : found) {
    if (logged_.size() == kMaxLoggedPlaces) logged_.clear();
    if (!logged_.emplace(topic_id, id.partition, data.offset).second) continue;
    log_warn(
        "Compaction of {} cannot use {} at offset {}: {}. To {}, stop the broker and run "
        "'pelton-cli log repair {}'",
        id.directory_name(), data.path, data.offset, describe_unreadable(data.kind), repair_of_unreadable(data.kind),
        std::string_view(data.path).substr(0, data.path.rfind('/')));
  }
}

}  // namespace pelton::broker
