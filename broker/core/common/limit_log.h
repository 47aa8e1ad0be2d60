// Logs that a request has reached one of the fixed limits in docs/limits.md. The client often sees only an error code,
// so the operator needs the log to find the cause.
#pragma once

#include <cstdint>
#include <string_view>

namespace pelton::broker {

enum class Limit : uint8_t {
  kResponseSize,
  kDecompressedBatch,
  kRecompressedBatches,
  kWorkerQueue,
  kStalledBatches,
  kCoordinatorQueue,
  kCoordinatorBatch,
  kGroupProtocols,
  kNamesInRequest,
  kDelegationTokens,
  kProducerState,
  kSharePartitions,
  kCount,
};

// `subject` names the client, topic or group, and may contain any bytes. Any thread may call it. Each thread logs each
// limit at most once per second.
void log_limit(Limit limit, std::string_view subject);

}  // namespace pelton::broker
