// The subscriptions and assignments that the members of a classic group exchange. The coordinator passes them on
// unchecked, so they may contain anything.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/bytes.h"

namespace pelton::client::detail {

using PartitionsByTopic = std::map<std::string, std::vector<int32_t>>;

struct MemberSubscription {
  std::set<std::string> topics;
  PartitionsByTopic owned;
  int32_t generation = -1;  // The member had `owned` in this generation.

  bool operator==(const MemberSubscription&) const = default;
};

// `sticky` adds the user data of the cooperative-sticky assignor.
std::vector<uint8_t> encode_member_subscription(MemberSubscription subscription, std::string_view rack, bool sticky);
std::optional<MemberSubscription> decode_member_subscription(Bytes bytes);

std::vector<uint8_t> encode_member_assignment(PartitionsByTopic assignment);
std::optional<PartitionsByTopic> decode_member_assignment(Bytes bytes);

}  // namespace pelton::client::detail
