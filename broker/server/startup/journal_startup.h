// Replays the commit journals at startup. The metadata tells which topics exist and whether Apache Kafka has run.
//
// This blocks and runs on the starting thread, after the log directories were accepted and before they are opened.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>

#include "broker/core/config/broker_config.h"
#include "broker/core/metadata/replay.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/journal/journal_replay.h"
#include "storage/journal/journal_ring.h"

namespace pelton::broker {

struct JournalStartup {
  storage::JournalOptions options;  // These are for the journals of this process.
  // The postponed entries by log directory. The directories of a single node share one object.
  std::map<std::string, std::shared_ptr<storage::JournalReplay>> unfinished;
};

// The first of `directories` holds the metadata log, and a failure there is returned as one sentence for the user. Any
// other directory whose replay fails is marked as withheld. `metadata` is null if the metadata log is empty or could
// not be read. No topic counts as deleted then.
Result<JournalStartup, std::string> replay_journals(FileSystem& files, const BrokerConfig& config,
                                                    const CatalogReplay* metadata,
                                                    std::span<storage::LogDirSurvey> directories);
// A member of a cluster has no metadata yet. `kafka_epoch` is the last broker epoch of Apache Kafka on these
// directories.
Result<JournalStartup, std::string> replay_member_journals(FileSystem& files, const BrokerConfig& config,
                                                           int64_t kafka_epoch,
                                                           std::span<storage::LogDirSurvey> directories);

}  // namespace pelton::broker
