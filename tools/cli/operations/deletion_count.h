// Estimates how many of a topic's records a change of its settings deletes.
#pragma once

#include <cstdint>

#include "pelton/admin.h"
#include "tools/cli/rules/retention_change.h"

namespace pelton::cli {

// The numbers count offsets, and ignore that brokers delete only whole segments.
struct DeletionCount {
  int64_t deleted = 0;
  int64_t records = 0;
  bool is_upper_bound = false;  // Only reading the records would show how many of them go, as with compaction.
};

client::Expected<DeletionCount> count_deleted_records(client::Admin& admin, const client::TopicDescription& topic,
                                                      const NewDeletion& deletion);

}  // namespace pelton::cli
