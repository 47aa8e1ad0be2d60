#include "broker/core/common/request_metrics.h"

namespace pelton::broker {

const char* name(Stage stage) {
  switch (stage) {
    case Stage::kQueue: return "queue";
    case Stage::kLocal: return "local";
    case Stage::kRemote: return "remote";
    case Stage::kResponseQueue: return "response_queue";
    case Stage::kResponseSend: return "response_send";
    case Stage::kTotal: return "total";
  }
  return "";
}

void RequestMetrics::record(proto::ApiKey api, const RequestTimes& times, uint64_t sent_ns) {
  auto key = static_cast<size_t>(api);
  if (key >= by_key_.size()) return;
  auto& metrics = by_key_[key];
  if (!metrics) metrics = std::make_unique<ApiMetrics>();
  const auto durations = stage_durations(times, sent_ns);
  for (size_t stage = 0; stage < kStages; ++stage) metrics->stages[stage].add(durations[stage]);
}

void RequestMetrics::count_error(proto::ApiKey api, int16_t error, uint64_t count) {
  auto key = static_cast<size_t>(api);
  auto place = static_cast<size_t>(error + 1);  // the first code is -1
  if (key >= errors_by_key_.size() || place >= ErrorCounts{}.size()) return;
  auto& counts = errors_by_key_[key];
  if (!counts) counts = std::make_unique<ErrorCounts>();
  (*counts)[place] += count;
}

std::vector<ErrorCount> RequestMetrics::errors() const {
  std::vector<ErrorCount> all;
  for (size_t key = 0; key < errors_by_key_.size(); ++key) {
    if (!errors_by_key_[key]) continue;
    const ErrorCounts& counts = *errors_by_key_[key];
    for (size_t place = 0; place < counts.size(); ++place) {
      if (counts[place] > 0)
        all.push_back({static_cast<int16_t>(key), static_cast<int16_t>(static_cast<int>(place) - 1), counts[place]});
    }
  }
  return all;
}

RequestMetrics::ByApi RequestMetrics::sample() const {
  ByApi copy;
  for (size_t key = 0; key < by_key_.size(); ++key)
    if (by_key_[key]) copy.emplace(static_cast<int16_t>(key), *by_key_[key]);
  return copy;
}

}  // namespace pelton::broker
