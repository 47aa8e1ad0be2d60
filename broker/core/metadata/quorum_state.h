// The quorum-state file of the metadata log, a JSON object in which Apache Kafka stores the last election.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "reactor/core/file_system.h"

namespace pelton::broker {

inline constexpr const char* kQuorumStateFile = "quorum-state";

struct QuorumState {
  int32_t leader_id = -1;
  int32_t leader_epoch = 0;
  // This is empty for a dynamic quorum, whose voters are stored in the log.
  std::vector<int32_t> voters;
};

// Reads the file in the metadata log's `directory`. Fields that are missing or unreadable keep their defaults.
QuorumState read_quorum_state(FileSystem& files, const std::string& directory);

}  // namespace pelton::broker
