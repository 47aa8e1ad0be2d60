// The blocking steps of the startup that open the log directories and load the partitions.
//
// An error is one sentence for the operator.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/control/cluster/member_directories.h"
#include "broker/core/metadata/replay.h"
#include "broker/server/startup/journal_startup.h"
#include "broker/server/startup/shard_pause.h"

namespace pelton::broker {

struct OpenedLogDirs {
  std::unique_ptr<storage::LogDirs> directories;
  JournalStartup journals;
  std::unique_ptr<CatalogReplay> metadata;  // It is null in a cluster, and if the metadata log is empty.
  MemberDirectories member;                 // It is used only in a cluster.
};

// Inspects the directories, replays their journals and opens them.
Result<OpenedLogDirs, std::string> open_log_dirs(Shard& first, const BrokerConfig& config);

// Runs the work for every shard, possibly in parallel, and returns when all of it is done.
using RunOnShards = std::function<void(const ShardWork&)>;
// Returns such a function for shards whose event loops have not started.
RunOnShards run_before_loops(const std::vector<std::unique_ptr<BrokerShard>>& shards, bool has_threads);

// Gives every shard the catalog and its partitions. No event loop may run meanwhile.
Result<void, std::string> load_partitions(const std::vector<std::unique_ptr<BrokerShard>>& shards,
                                          const std::shared_ptr<const CatalogSnapshot>& catalog,
                                          const RunOnShards& run);

}  // namespace pelton::broker
