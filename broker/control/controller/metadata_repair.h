// Replaces the files of the metadata log with a snapshot and an empty segment. This repairs a log that has a gap or
// that another process has written to.
//
// The snapshot first becomes durable under a name that ends in kRepairSuffix. From then on it overrides all other
// files of the log, and a startup that finds it finishes the repair.
//
// Owner shard: kCatalogShard. Blocking.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "broker/core/metadata/replay.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition.h"
#include "reactor/base/result.h"

namespace pelton::broker {

// Returns the evidence that another process has written to the log. A file that cannot be read is no evidence.
std::optional<std::string> find_foreign_write(FileSystem& files, Partition& log);

// Makes the snapshot of `state` the whole log. `snapshot` is the state's newest one. The old segments are renamed, so
// a process that has them open cannot damage the new one. After an error, nothing may be appended to the old log.
Status restart_metadata_files(FileSystem& files, const std::string& directory, const CatalogReplay& state,
                              std::shared_ptr<const CatalogSnapshot> snapshot, int64_t now_ms);

// Finishes an interrupted restart_metadata_files(), if there is one.
Status finish_metadata_repair(FileSystem& files, const std::string& directory);

// Loads the restarted files in place of `old`. The result leads in the epoch of quorum-state, as after a startup.
Result<std::unique_ptr<Partition>, std::string> reopen_metadata_log(BrokerShard& here, Partition& old);

}  // namespace pelton::broker
