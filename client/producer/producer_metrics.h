// ProducerMetrics: the measurements behind Producer::metrics(), with the names and meanings of the Java producer.
// Averages, maxima and rates cover the last metrics.num.samples windows. Any thread may use it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <vector>

#include "client/net/cluster.h"
#include "client/producer/producer_config.h"
#include "pelton/properties.h"

namespace pelton::client::detail::produce {

enum class Sensor : uint8_t {
  kRecordSend,
  kRecordRetry,
  kRecordError,
  kBatchSplit,
  kBufferExhausted,
  kBatchSize,
  kRecordSize,
  kCompressionRate,
  kQueueTime,
  kRequestLatency,
  kThrottleTime,
  kRecordsPerRequest,
  kFlushTime,
  kMetadataWaitTime,
};

class ProducerMetrics {
 public:
  ProducerMetrics(const ProducerConfig& config, uint64_t now_ns);

  void record(Sensor sensor, double value, uint64_t now_ns);
  void set_network(const NetworkCounters& counters);
  [[nodiscard]] Metrics read(uint64_t now_ns) const;

 private:
  static constexpr size_t kSensors = static_cast<size_t>(Sensor::kMetadataWaitTime) + 1;
  struct Sample {
    uint64_t window = 0;
    double count = 0;
    double sum = 0;
    double max = 0;
  };
  struct Series {
    double total = 0;
    std::vector<Sample> samples;
  };

  [[nodiscard]] uint64_t age_ns(uint64_t now_ns) const { return now_ns > start_ns_ ? now_ns - start_ns_ : 0; }

  const uint64_t start_ns_;
  const uint64_t window_ns_;
  mutable std::mutex mutex_;
  std::array<Series, kSensors> series_;
  NetworkCounters network_;
};

}  // namespace pelton::client::detail::produce
