// One row of the dispatch table (handlers/dispatch.h), as a connection uses it to start a request.
#pragma once

#include <cstdint>

#include "broker/core/config/features.h"
#include "proto/messages/api.h"

namespace pelton::broker {

struct BrokerShard;
class Request;

struct ApiHandler {
  proto::ApiKey key;
  int16_t min_version;  // The lowest version that is served.
  int16_t max_version;
  int16_t advertised_min;  // Produce advertises 0, because old librdkafka versions probe for it (KAFKA-18659).
  void (*handle)(BrokerShard& here, Request& request);
  bool on_controller = false;         // The API is also served on controller listeners.
  bool has_unstable_version = false;  // unstable.api.versions.enable adds one version above max_version.
  bool uses_controller = false;       // The request may reach ControllerClient::submit().
  bool needs_quorum = false;          // Only the controllers of a cluster serve the API.

  [[nodiscard]] int16_t highest_version(const BrokerConfig& config) const {
    return static_cast<int16_t>(max_version + (has_unstable_version && serves_unstable_versions(config) ? 1 : 0));
  }
};

// Returns the row of an API, or null if the API is not served on that kind of listener.
using FindHandler = const ApiHandler* (*)(const BrokerConfig& config, int16_t key, bool controller);

}  // namespace pelton::broker
