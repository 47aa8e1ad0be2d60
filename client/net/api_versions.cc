#include "client/net/api_versions.h"

#include <fmt/format.h>

#include <algorithm>

#include "proto/wire/wire.h"

namespace pelton::client::detail {

// The rejection always has version 0. Since Kafka 2.4 it lists the supported versions of ApiVersions (KIP-511).
int16_t BrokerVersions::fallback_version(Bytes body, int16_t rejected) {
  proto::Arena arena(proto::Arena::limit_for(0));
  proto::WireReader in(body, arena);
  proto::ApiVersionsResponse response;
  response.decode(in, 0);
  if (!in.ok()) return 0;
  for (const auto& api : response.api_keys) {
    bool is_lower = api.max_version >= 0 && api.max_version < rejected;
    if (api.api_key == static_cast<int16_t>(proto::ApiKey::kApiVersions) && is_lower) return api.max_version;
  }
  return 0;
}

void BrokerVersions::assign(const proto::ApiVersionsResponse& response) {
  ranges_.fill({});
  for (const auto& api : response.api_keys) {
    auto index = static_cast<uint16_t>(api.api_key);
    if (index < ranges_.size()) ranges_[index] = {api.min_version, api.max_version};
  }
  numbered_markers_ = response.numbered_markers;
  transaction_version_ = 0;
  for (const auto& feature : response.finalized_features) {
    if (feature.name == "transaction.version") transaction_version_ = feature.max_version_level;
  }
}

Expected<int16_t> BrokerVersions::choose(proto::ApiKey key, int16_t min, int16_t max) const {
  const proto::ApiInfo& api = *proto::find_api(static_cast<int16_t>(key));
  const Range& broker = ranges_.at(static_cast<size_t>(key));
  max = std::min(max, static_cast<int16_t>(api.max_version - (api.latest_unstable ? 1 : 0)));
  int16_t version = std::min(max, broker.max);
  if (version >= std::max(min, broker.min)) return version;
  if (broker.max < 0)
    return Error(ErrorCode::kUnsupportedVersion, fmt::format("The broker does not support {}", api.name));
  return Error(ErrorCode::kUnsupportedVersion,
               fmt::format("The broker supports versions {} to {} of {}, but this client needs one from {} to {}",
                           broker.min, broker.max, api.name, min, max));
}

bool BrokerVersions::needs_controller(proto::ApiKey key) const {
  using enum proto::ApiKey;
  switch (key) {
    case kCreateTopics:
    case kDeleteTopics:
    case kCreatePartitions:
    case kElectLeaders:
    case kAlterPartitionReassignments:
    case kListPartitionReassignments:
    case kAlterUserScramCredentials:
    case kUpdateFeatures:
      // Only KRaft brokers have DescribeQuorum, and they forward these requests.
      return range(key).max >= 0 && range(kDescribeQuorum).max < 0;
    default:
      return false;
  }
}

}  // namespace pelton::client::detail
