#include "broker/monitoring/metrics/throttle_metrics.h"

#include <string_view>
#include <utility>

#include "proto/messages/api.h"

namespace pelton::broker {

void write_throttle_metrics(MetricText& out, std::span<const ShardSample* const> shards) {
  // The usual series exist from the start, so that rate() sees their first increase.
  quota::ThrottleCounts all{{proto::ApiKey::kProduce, {}}, {proto::ApiKey::kFetch, {}}};
  for (const ShardSample* shard : shards) {
    for (const auto& [api, count] : shard->throttled) {
      all[api].requests += count.requests;
      all[api].ms += count.ms;
    }
  }
  auto name_of = [](proto::ApiKey api) -> std::string_view { return proto::find_api(std::to_underlying(api))->name; };
  out.counter("kafka_requests_throttled_total", "Requests that exceeded a quota, by API.");
  for (const auto& [api, count] : all) out.sample({{"request", name_of(api)}}, count.requests);
  out.counter("kafka_request_throttle_seconds_total", "Throttle time imposed on requests, by API.");
  for (const auto& [api, count] : all) out.sample({{"request", name_of(api)}}, static_cast<double>(count.ms) / 1e3);
}

}  // namespace pelton::broker
