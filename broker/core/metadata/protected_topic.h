// The topics from which clients must not remove records, and to which they must not add partitions.
#pragma once

#include "broker/core/metadata/snapshot.h"
#include "broker/core/metadata/well_known.h"

namespace pelton::broker {

inline bool is_protected_topic(const TopicInfo& topic) {
  return topic.internal || (topic.log_config.remote_system && topic.name == kRemoteMetadataTopic);
}

}  // namespace pelton::broker
