#include "broker/core/request/first_topic.h"

#include "broker/core/config/config_resource.h"
#include "proto/wire/arena.h"
#include "proto/wire/wire.h"

namespace pelton::broker {

std::string_view first_topic_name(proto::ApiKey api, int16_t version, Bytes body) {
  proto::Arena unused(proto::Arena::limit_for(body.size()));  // Counts are checked against its limit.
  proto::WireReader in(body, unused);
  const bool flexible = version >= proto::find_api(static_cast<int16_t>(api))->flexible_from;
  const auto enter_array = [&] { return in.read_count(flexible, /*nullable=*/true, 1) > 0; };
  const auto name = [&] { return in.read_nullable_string(flexible, /*nullable=*/true).value_or(""); };

  using enum proto::ApiKey;
  switch (api) {
    case kAlterConfigs:
    case kDescribeConfigs:
    case kIncrementalAlterConfigs:
      return enter_array() && in.read_i8() == static_cast<int8_t>(ConfigResourceType::kTopic) ? name() : "";
    case kMetadata:
      if (!enter_array()) return {};
      if (version >= 10) in.read_uuid();
      return name();
    case kAlterPartitionReassignments:
      in.read_i32();                     // TimeoutMs
      if (version >= 1) in.read_bool();  // AllowReplicationFactorChange
      break;
    case kElectLeaders:
      if (version >= 1) in.read_i8();  // ElectionType
      break;
    case kCreatePartitions:
    case kCreateTopics:
    case kDeleteTopics:
    case kDescribeTopicPartitions:
      break;
    default:
      return {};
  }
  return enter_array() ? name() : "";
}

}  // namespace pelton::broker
