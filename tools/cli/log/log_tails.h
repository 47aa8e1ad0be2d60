// Finds the batches that a broker has in its commit journals, and may not have written to their segments yet.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "storage/journal/journal_restore.h"
#include "tools/cli/log/log_plan.h"

namespace pelton::cli::logs {

class JournaledTails {
 public:
  // Returns the entries of a segment, in their order. It takes no lock. A running broker writes an entry to the segment
  // before it releases it, so open the segment afterwards.
  Outcome<std::vector<const storage::JournaledBatches*>> entries_of(const std::string& segment);

 private:
  Outcome<> read_journals(const std::filesystem::path& directory);

  bool has_read_ = false;
  // The keys are the topic ID and the path below the log directory, and then the position.
  std::map<std::pair<Uuid, std::string>, std::map<uint64_t, storage::JournaledBatches>> entries_;
};

}  // namespace pelton::cli::logs
