// The settings of a topic that is created because a request needs it.
#pragma once

#include "broker/control/controller/topic_changes.h"
#include "broker/core/request/controller_client.h"

namespace pelton::broker {

// Replaces the broker's settings in `topic` if the request has its own for that topic.
inline void apply_settings(const TopicCreation& creation, NewTopic& topic) {
  auto found = creation.settings.find(topic.name);
  if (found == creation.settings.end()) return;
  topic.partitions = found->second.partitions;
  topic.replication_factor = found->second.replication_factor;
  topic.configs = found->second.configs;
}

}  // namespace pelton::broker
