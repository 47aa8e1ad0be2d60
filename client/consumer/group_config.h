// The settings of a group member. A consumer that only uses assign() accepts any value for them, and a member with the
// protocol of KIP-848 accepts any value for those of the classic protocol. Their errors are therefore reported on use.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/config/property_reader.h"
#include "client/group/assignors.h"
#include "pelton/error.h"

namespace pelton::client::detail {

enum class GroupProtocol : uint8_t { kConsumer, kClassic, kAutomatic };

struct ClassicGroupConfig {
  std::vector<const Assignor*> assignors;  // They are in the order of preference.
  int32_t session_timeout_ms = 45'000;
  int32_t heartbeat_interval_ms = 3000;
  bool exclude_internal_topics = true;
  Error error;  // If it is set, the properties do not allow the classic protocol.
};

struct GroupConfig {
  GroupProtocol protocol = GroupProtocol::kAutomatic;
  bool prefers_classic = false;  // The automatic choice starts with the classic protocol.
  ClassicGroupConfig classic;
  int32_t max_poll_interval_ms = 300'000;
  std::optional<std::string> instance_id;
  std::optional<std::string> remote_assignor;
  Error error;  // If it is set, the properties do not allow a subscription.
};

GroupConfig read_group_config(PropertyReader& all);

}  // namespace pelton::client::detail
