// What the log directories of a cluster member reveal about the process that used them last.
//
// A member does not change __cluster_metadata-0, so Apache Kafka can continue from it. The member marks each of its
// directories with kMemberFile instead (member_file.h).
//
// All functions block, and are for startup and the end of the shutdown. An error is one sentence for the operator.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>

#include "broker/core/shard/broker_shard.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/dir/log_dirs.h"

namespace pelton::broker {

// Fails if a single node must not open the directory.
Result<void, std::string> check_not_member(FileSystem& files, const std::string& directory);
// Fails if the metadata log in `directory` is that of a controller or a single node. Returns the epoch of this broker's
// registration in that log if Apache Kafka wrote it, or else -1. No file is changed.
Result<int64_t, std::string> inspect_local_metadata(FileSystem& files, const BrokerConfig& config,
                                                    const std::string& directory);

class MemberDirectories {
 public:
  using Outcome = Result<void, std::string>;

  // Call before the journals are replayed. The first of `directories` may hold a metadata log. A directory that
  // has been emptied is marked as blank.
  Outcome inspect(FileSystem& files, const BrokerConfig& config, std::span<storage::LogDirSurvey> directories);
  [[nodiscard]] int64_t kafka_epoch() const { return kafka_epoch_; }
  // Returns the broker epoch of the last shutdown if that left every log of every directory complete, or else -1.
  [[nodiscard]] int64_t previous_epoch(const storage::LogDirs& directories) const;
  // Removes the clean-shutdown markers and writes kMemberFile. Call before the first partition is loaded.
  Outcome claim(BrokerShard& here) const;
  // Updates the clean-shutdown markers if no partition was loaded. `broker_epoch` is -1 without a registration.
  Status renew_markers(FileSystem& files, const storage::LogDirs& directories, int64_t broker_epoch) const;

 private:
  int64_t kafka_epoch_ = -1;
  bool inherited_ = false;  // Some logs were there before a Pelton member first used their directory.
  std::map<std::string, std::string> markers_;  // These are the texts of the clean-shutdown markers, by directory.
};

}  // namespace pelton::broker
