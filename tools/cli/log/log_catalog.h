// The facts that the log commands take from the metadata log.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "reactor/base/uuid.h"
#include "tools/cli/log/log_segment_bytes.h"

namespace pelton::cli::logs {

struct Catalog {
  struct Topic {
    Uuid id;
    bool compacted = false;  // A default in the broker's configuration file is not known here.
    bool tiered = false;
  };

  std::map<std::string, Topic> topics;
  std::set<Uuid> removed;    // These topics were deleted after the newest snapshot.
  int64_t kafka_epoch = -1;  // This is the epoch of the broker's registration if Apache Kafka wrote it.
  int64_t end_offset = 0;
  std::string damage;  // This describes the invalid bytes that ended the replay, if any.
};

// Replays the metadata log in the partition directory `path` as the broker does, without changing a file.
Outcome<Catalog> read_catalog(const std::string& path, int32_t node_id);

}  // namespace pelton::cli::logs
