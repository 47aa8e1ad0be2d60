#include "client/producer/producer_metrics.h"

#include <algorithm>
#include <string>

#include "client/producer/wait_budget.h"

namespace pelton::client::detail::produce {
namespace {

enum Statistic : uint8_t { kTotal = 1, kRate = 2, kAverage = 4, kMaximum = 8 };

struct SensorName {
  const char* prefix;
  int statistics;
};

// The order is that of Sensor.
constexpr SensorName kSensorNames[] = {
    {"record-send", kTotal | kRate},
    {"record-retry", kTotal | kRate},
    {"record-error", kTotal | kRate},
    {"batch-split", kTotal | kRate},
    {"buffer-exhausted", kTotal | kRate},
    {"batch-size", kAverage | kMaximum},
    {"record-size", kAverage | kMaximum},
    {"compression-rate", kAverage},
    {"record-queue-time", kAverage | kMaximum},
    {"request-latency", kAverage | kMaximum},
    {"produce-throttle-time", kAverage | kMaximum},
    {"records-per-request", kAverage},
    {"flush-time-ns", kTotal},
    {"metadata-wait-time-ns", kTotal},
};

}  // namespace

ProducerMetrics::ProducerMetrics(const ProducerConfig& config, uint64_t now_ns)
    : start_ns_(now_ns), window_ns_(ns_of_ms(config.metrics_window_ms)) {
  static_assert(sizeof kSensorNames == kSensors * sizeof(SensorName));
  for (Series& series : series_) series.samples.resize(config.metrics_samples);
}

void ProducerMetrics::record(Sensor sensor, double value, uint64_t now_ns) {
  uint64_t window = age_ns(now_ns) / window_ns_;
  std::lock_guard lock(mutex_);
  Series& series = series_[static_cast<size_t>(sensor)];
  series.total += value;
  Sample& sample = series.samples[window % series.samples.size()];
  if (sample.window < window) sample = {.window = window};
  sample.count += 1;
  sample.sum += value;
  sample.max = std::max(sample.max, value);
}

void ProducerMetrics::set_network(const NetworkCounters& counters) {
  std::lock_guard lock(mutex_);
  network_ = counters;
}

Metrics ProducerMetrics::read(uint64_t now_ns) const {
  Metrics metrics;
  std::lock_guard lock(mutex_);
  uint64_t last_window = age_ns(now_ns) / window_ns_;
  uint64_t first_window = last_window - std::min<uint64_t>(last_window, series_[0].samples.size() - 1);
  double seconds = std::max(static_cast<double>(age_ns(now_ns) - first_window * window_ns_) / 1e9, 1e-3);
  for (size_t sensor = 0; sensor < kSensors; ++sensor) {
    Sample recent;
    for (const Sample& sample : series_[sensor].samples) {
      if (sample.window < first_window) continue;
      recent.count += sample.count;
      recent.sum += sample.sum;
      recent.max = std::max(recent.max, sample.max);
    }
    auto put = [&](Statistic statistic, const char* suffix, double value) {
      const SensorName& name = kSensorNames[sensor];
      if ((name.statistics & statistic) != 0) metrics[std::string(name.prefix) + suffix] = value;
    };
    put(kTotal, "-total", series_[sensor].total);
    put(kRate, "-rate", recent.sum / seconds);
    put(kAverage, "-avg", recent.count > 0 ? recent.sum / recent.count : 0);
    put(kMaximum, "-max", recent.max);
  }
  auto count = [&](const char* name, uint64_t value) { metrics[name] = static_cast<double>(value); };
  count("connection-creation-total", network_.connections_created);
  count("connection-close-total", network_.connections_closed);
  count("connection-count", network_.connections_created - network_.connections_closed);
  count("request-total", network_.requests);
  count("response-total", network_.responses);
  count("requests-in-flight", network_.requests_in_flight);
  count("outgoing-byte-total", network_.outgoing_bytes);
  count("incoming-byte-total", network_.incoming_bytes);
  uint64_t refreshed_ns = std::max(network_.metadata_refreshed_ns, start_ns_);
  metrics["metadata-age"] = static_cast<double>(now_ns - std::min(now_ns, refreshed_ns)) / 1e9;
  return metrics;
}

}  // namespace pelton::client::detail::produce
