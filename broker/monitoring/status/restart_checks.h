// The rules of the probes /caught-up and /can-stop. They use only the metadata.
#pragma once

#include <cstdint>
#include <string>

#include "broker/core/metadata/snapshot.h"

namespace pelton::broker::status {

// Each text gives the reason why its check fails, and is empty if the check succeeds.
struct RestartChecks {
  // It visits every partition, so it belongs on a worker thread.
  static RestartChecks of(const CatalogSnapshot& catalog, int32_t self);

  std::string not_caught_up;
  std::string cannot_stop;
};

}  // namespace pelton::broker::status
