// The rules of tiered storage that involve several keys, for the broker and for a topic.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/settings.h"

namespace pelton::broker {

inline constexpr std::string_view kRemoteSystemKey = "remote.log.storage.system.enable";

// Returns whether Apache Kafka passes the key to a plug-in of tiered storage.
inline bool is_remote_plugin_key(std::string_view key) {
  return key.starts_with("rsm.config.") || key.starts_with("rlmm.config.");
}

// Completes config.remote if tiered storage is enabled. The single keys must have been applied.
void configure_remote(const Settings& settings, const ConfigSources& sources, BrokerConfig& config,
                      ConfigFindings& findings);

// Applies Apache Kafka's rules to a change of a topic's overrides, which check_topic_overrides() has accepted.
Result<void, std::string> check_topic_tiering(const storage::LogConfig& defaults, const ConfigTexts& before,
                                              const ConfigTexts& after);

}  // namespace pelton::broker
