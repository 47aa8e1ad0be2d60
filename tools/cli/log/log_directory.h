// What a stopped log directory records about its partitions: checkpoints, durable marks, journals and the catalog.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/uuid.h"
#include "storage/file/open_file.h"
#include "storage/journal/journal_restore.h"
#include "tools/cli/log/log_catalog.h"
#include "tools/cli/log/log_plan.h"

namespace pelton::cli::logs {

// A log directory, or one partition of it.
struct Target {
  std::string directory;
  std::string partition;  // It is empty for all partitions.
};
Outcome<Target> resolve_target(const std::string& path);
// Returns the names of the subdirectories that are named like partitions.
Outcome<std::set<std::string>> list_partitions(const std::string& directory);

struct LogDirectory {
  // Takes the broker's locks and reads the directory's own files. Only `for_changes` creates a missing lock file.
  // `metadata_directory` is the log directory that holds the metadata log, and may be empty.
  static Outcome<LogDirectory> open(const std::string& path, const std::string& metadata_directory, bool for_changes);

  [[nodiscard]] std::optional<int64_t> checkpoint(const char* file, const std::string& partition) const;
  // Returns null if the catalog is missing or has no such topic.
  [[nodiscard]] const Catalog::Topic* topic(const std::string& name) const;
  [[nodiscard]] std::optional<int64_t> mark(Uuid topic_id, int32_t partition) const;
  // Returns the journal entries of the partition, without those of a topic that the catalog lacks.
  [[nodiscard]] std::span<const storage::JournaledBatches> entries_of(const std::string& partition) const;

  std::string path;
  std::vector<storage::OpenFile> locks;
  std::set<std::string> partitions;
  std::set<std::string> strays;  // These are the names of the *-stray directories.
  bool clean = false;
  std::set<std::string> left_offline;  // The clean-shutdown marker does not vouch for these partitions.
  std::map<std::string, std::map<std::string, int64_t>> checkpoints;  // The keys are the file and the partition.
  std::set<std::string> damaged_checkpoints;
  std::map<std::pair<Uuid, int32_t>, int64_t> marks;
  std::optional<Catalog> catalog;  // It is missing if the metadata log is elsewhere, outdated or damaged.
  bool of_member = false;          // The directory belongs to a broker of a cluster, so other replicas may exist.
  bool inherited = false;          // Apache Kafka may have written some of its logs.
  // Apache Kafka last ran on the directory with this broker epoch, or never if it is -1. It is unset if unknown.
  std::optional<int64_t> kafka_epoch;
  std::vector<std::string> journals;
  int64_t replayable_journals = 0;  // Apache Kafka has not run since these were written.
  // The live entries ascend by offset. The key is the topic ID and the partition's name.
  std::map<std::pair<Uuid, std::string>, std::vector<storage::JournaledBatches>> journaled;
  std::vector<Finding> findings;
};

}  // namespace pelton::cli::logs
