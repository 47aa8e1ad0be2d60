// The warning about the catalog's backup that startup and --check-config give.
#pragma once

#include <optional>
#include <string_view>

#include "broker/core/config/broker_config.h"

namespace pelton::broker {

inline std::optional<std::string_view> backup_warning(const BrokerConfig& config) {
  if (!config.remote.enabled || config.cluster.enabled != config.remote.backup_enabled) return std::nullopt;
  if (config.cluster.enabled) return "pelton.remote.backup.enable has no effect in a cluster";
  return "The catalog is not backed up, so tiered topics cannot be restored after the loss of this node's disk; "
         "set pelton.remote.backup.enable=true";
}

}  // namespace pelton::broker
