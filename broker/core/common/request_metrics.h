// RequestMetrics: what one shard counts of the requests of its connections, by API.
//
// Owner shard: the connections'; errors are counted where a request is answered. An API costs memory (about 5 KiB) from
// its first request on, and 1 KiB more from its first error on.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "proto/messages/api.h"
#include "reactor/base/duration.h"
#include "reactor/base/latency.h"

namespace pelton::broker {

// Stages of a request, with the meaning of Apache Kafka's request metrics.
enum class Stage : uint8_t {
  kQueue,          // behind what came in the same turn of the shard
  kLocal,          // the handler's own work, until it waits or goes to another shard
  kRemote,         // waiting: for data, a sync, a rebalance, another shard
  kResponseQueue,  // behind earlier answers of the same connection
  kResponseSend,   // until the kernel has taken the whole answer
  kTotal,
};
inline constexpr size_t kStages = 6;
const char* name(Stage stage);
// The log and the status page give the stages of a slow request these names.
inline constexpr std::array<std::string_view, kStages> kStageFields = {
    "queue_us", "local_us", "remote_us", "response_queue_us", "response_send_us", "total_us"};

// Moments of one request, in nanoseconds of the monotonic clock.
struct RequestTimes {
  uint64_t received = 0;  // the shard's turn began in which it was taken from what had arrived
  uint64_t begun = 0;     // by its handler
  uint64_t returned = 0;  // its handler gave the shard back
  uint64_t answered = 0;
  uint64_t queued = 0;    // handed to the socket's queue

  // These durations explain a slow request.
  uint64_t unread_ns = 0;         // Before `received`, a shortage of memory kept the connection from being read.
  uint64_t stalled_ns = 0;        // Before `received`, it lay in its socket during a stall of the shard.
  uint64_t behind_others_ns = 0;  // The response waited for earlier ones that were late.
  uint64_t excused_ns = 0;        // It waited behind an intended wait, or its connection was closed.
  uint64_t send_file_ns = 0;      // The sender waited for reads of files.
  uint64_t send_buffer_ns = 0;    // The sender waited for buffers.
};

// Returns the duration of each Stage.
inline std::array<uint64_t, kStages> stage_durations(const RequestTimes& times, uint64_t sent_ns) {
  // A request that is answered inside its handler's call has waited for nothing.
  const uint64_t local_end = std::min(times.returned, times.answered);
  return {time_between(times.received, times.begun),  time_between(times.begun, local_end),
          time_between(local_end, times.answered),    time_between(times.answered, times.queued),
          time_between(times.queued, sent_ns),        time_between(times.received, sent_ns)};
}

struct ApiMetrics {
  std::array<LatencyHistogram, kStages> stages;
  const LatencyHistogram& of(Stage stage) const { return stages[static_cast<size_t>(stage)]; }
};

// Answers, or parts of them, with this error.
struct ErrorCount {
  int16_t api = 0;
  int16_t error = 0;
  uint64_t count = 0;
};

class RequestMetrics {
 public:
  // The answer has left (or there was none to send).
  void record(proto::ApiKey api, const RequestTimes& times, uint64_t sent_ns);
  void count_error(proto::ApiKey api, int16_t error, uint64_t count = 1);

  using ByApi = std::map<int16_t, ApiMetrics>;
  // A copy of what there is now.
  ByApi sample() const;
  std::vector<ErrorCount> errors() const;

 private:
  static constexpr size_t kKeys = 128;  // of API keys, the highest known one is below
  std::array<std::unique_ptr<ApiMetrics>, kKeys> by_key_;
  // Of Apache Kafka's codes the highest is below 140.
  using ErrorCounts = std::array<uint64_t, 160>;
  std::array<std::unique_ptr<ErrorCounts>, kKeys> errors_by_key_;
};

}  // namespace pelton::broker
