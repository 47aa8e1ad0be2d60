// CompactionWarnings: logs the data that compaction could not read. Every round meets the same data again, so each
// place is logged only once.
//
// Owner shard: the compactor's.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <tuple>

#include "reactor/base/uuid.h"
#include "storage/compaction/round_report.h"
#include "storage/file/log_types.h"

namespace pelton::broker {

class CompactionWarnings {
 public:
  void log_new(Uuid topic_id, const storage::TopicPartition& id, std::span<const storage::UnreadableData> found);

 private:
  std::set<std::tuple<Uuid, int32_t, int64_t>> logged_;  // Holds the topic id, the partition and the offset.
};

}  // namespace pelton::broker
