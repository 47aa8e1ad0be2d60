// The metadata log __cluster_metadata-0: opening it, reading what it and its snapshots say, and the
// records with which a start continues it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/core/metadata/replay.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition.h"
#include "reactor/base/result.h"

namespace pelton::broker {

struct OpenedMetadataLog {
  std::unique_ptr<Partition> partition;
  int32_t leader_epoch = 1;
  bool empty = true;
  // The operator has accepted a loss. The files must be repaired before anything is appended (metadata_repair.h).
  bool has_gap = false;
  uint64_t bytes_behind_snapshot = 0;  // of the log: since the newest snapshot
  // What a freshly formatted directory of Apache Kafka wants finalized: record values.
  std::vector<std::vector<uint8_t>> bootstrap;
};

// Opens or creates the log and replays the newest snapshot and everything after it. If `replay` already has
// a part of the log, only the rest is read. Blocking. The error is one sentence for the user.
Result<OpenedMetadataLog, std::string> open_metadata_log(BrokerShard& here, CatalogReplay& replay);

struct ReplayFault {
  std::string text;
  bool is_transient = false;  // it may be read later: storage::is_transient
};
// The same replay of a log that is open, into an empty state. Blocking.
Result<void, ReplayFault> replay_metadata_log(FileSystem& files, storage::Log& log, CatalogReplay& replay);

}  // namespace pelton::broker
