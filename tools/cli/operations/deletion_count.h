// Estimates how many records of topics a change of their settings deletes.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/rules/retention_change.h"

namespace pelton::cli {

// The numbers count offsets, and ignore that brokers delete only whole segments.
struct DeletionCount {
  int64_t deleted = 0;
  int64_t records = 0;
  bool is_upper_bound = false;  // Only reading the records would show how many of them go, as with compaction.
};
using DeletionCounts = std::map<std::string, DeletionCount>;

// Returns the counts of the topics that lose records.
client::Expected<DeletionCounts> count_deleted_records(client::Admin& admin,
                                                       const std::vector<client::TopicDescription>& topics,
                                                       const NewDeletion& deletion);

}  // namespace pelton::cli
