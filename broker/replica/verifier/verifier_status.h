// The progress of the verifier, as the metrics and the status page show it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace pelton::broker {

struct VerifierStatus {
  struct Pass {
    std::string directory;
    uint64_t bytes = 0;
    double progress = 0;      // This is the share of the partitions that the latest pass has finished.
    int64_t finished_ms = 0;  // It is 0 until the first pass has ended.
  };

  std::vector<Pass> passes;
  uint64_t suspect_bytes = 0;
};

}  // namespace pelton::broker
