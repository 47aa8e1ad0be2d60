// Replays the records of classic groups. Each record holds a whole group.
#include <algorithm>
#include <boost/unordered/unordered_flat_set.hpp>
#include <utility>

#include "broker/coordinator/classic/classic_groups.h"
#include "broker/coordinator/group_type/record_reading.h"
#include "proto/messages/offset_records.h"

namespace pelton::broker::group {

namespace {

std::optional<std::string> to_owned(const std::optional<std::string_view>& text) {
  return text ? std::optional<std::string>(*text) : std::nullopt;
}

bool names_members_once(const proto::GroupMetadataValue& value) {
  boost::unordered_flat_set<std::string_view> seen;
  return std::ranges::all_of(value.members, [&](const auto& member) { return seen.insert(member.member_id).second; });
}

}  // namespace

bool ClassicGroups::owns_record(int16_t type) const { return type == proto::GroupMetadataKey::kRecordType; }

bool ClassicGroups::replay(const coordinator::ReplayedRecord& record, int16_t) {
  proto::Arena arena(record_arena_limit(record));
  proto::WireReader in(record.key.subspan(sizeof(int16_t)), arena);
  proto::GroupMetadataKey key;
  if (!read_message(key, in, 0)) return false;
  if (!record.value) {
    if (find(key.group) != nullptr) groups_.erase(key.group);
    return true;
  }
  proto::GroupMetadataValue value;
  if (!read_record_value(value, *record.value, arena) || !names_members_once(value)) return false;

  groups_.erase(key.group);
  ClassicGroup& group = put(key.group, value.members.empty() ? GroupState::kEmpty : GroupState::kStable);
  for (const auto& stored : value.members) {
    auto member = std::make_unique<ClassicMember>(*this, memory_, group.id(), std::string(stored.member_id));
    member->instance_id = to_owned(stored.group_instance_id);
    member->client_id = stored.client_id;
    member->client_host = stored.client_host;
    member->session_timeout_ms = stored.session_timeout;
    member->rebalance_timeout_ms = stored.rebalance_timeout == -1 ? stored.session_timeout : stored.rebalance_timeout;
    member->protocol_type = value.protocol_type;
    member->protocols.push_back({std::string(value.protocol.value_or("")), to_blob(stored.subscription)});
    member->assignment = to_blob(stored.assignment);
    group.add(std::move(member), nullptr);
  }
  auto leader = to_owned(value.leader);
  if (leader && group.member(*leader) == nullptr) {
    leader.reset();
    if (!group.members().empty()) leader = group.members().begin()->first;
  }
  std::optional<std::string> type;
  if (!value.protocol_type.empty()) type = std::string(value.protocol_type);
  std::optional<int64_t> since;
  if (value.current_state_timestamp >= 0) since = value.current_state_timestamp;
  group.restore(value.generation, std::move(type), to_owned(value.protocol), std::move(leader), since);
  group.compute_subscriptions();
  return true;
}

}  // namespace pelton::broker::group
