#include "broker/coordinator/group/group_migration.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "broker/coordinator/classic/embedded_protocol.h"
#include "broker/coordinator/classic/group_records.h"
#include "broker/coordinator/consumer/records.h"

namespace pelton::broker::group {

using proto::ErrorCode;

namespace {

struct UpgradedMember {
  std::string_view id;
  consumer_group::MemberMetadata metadata;
  assignor::Assignment partitions;
};

// A member that joined during a rebalance may lack the group's protocol, and a new group has none yet.
Bytes subscription_bytes(const ClassicGroup& group, const ClassicMember& member) {
  const std::optional<std::string>& name = group.protocol_name();
  if (name && member.supports(*name)) return member.metadata(*name);
  return member.protocols.empty() ? Bytes{} : Bytes(member.protocols.front().metadata);
}

consumer_group::MemberMetadata upgraded_metadata(const ClassicMember& member, EmbeddedSubscription subscription) {
  consumer_group::ClassicMetadata classic{.session_timeout_ms = member.session_timeout_ms};
  for (const MemberProtocol& protocol : member.protocols)
    classic.protocols.push_back({protocol.name, protocol.metadata});
  return {.instance_id = member.instance_id,
          .rack_id = std::move(subscription.rack_id),
          .client_id = member.client_id,
          .client_host = member.client_host,
          .topic_names = std::move(subscription.topics),
          .rebalance_timeout_ms = member.rebalance_timeout_ms,
          .classic = std::move(classic)};
}

bool shares_partitions(const std::vector<UpgradedMember>& members) {
  std::vector<std::pair<Uuid, int32_t>> all;
  for (const UpgradedMember& member : members) {
    for (const assignor::TopicAssignment& topic : member.partitions) {
      for (int32_t partition : topic.partitions) all.emplace_back(topic.topic_id, partition);
    }
  }
  std::ranges::sort(all);
  return std::ranges::adjacent_find(all) != all.end();
}

// A classic assignment has to say what the member holds, not its target, because a later upgrade takes it as owned.
assignor::Assignment held_partitions(const consumer_group::CurrentAssignment& current) {
  std::map<Uuid, std::vector<int32_t>> by_id;
  for (const consumer_group::OwnedTopics* topics : {&current.assigned, &current.revoking}) {
    for (const consumer_group::OwnedTopic& topic : *topics)
      std::ranges::copy(topic.partitions, std::back_inserter(by_id[topic.topic_id]));
  }
  assignor::Assignment held;
  held.reserve(by_id.size());
  for (auto& [topic_id, partitions] : by_id) {
    std::ranges::sort(partitions);
    held.push_back({topic_id, std::move(partitions)});
  }
  return held;
}

template <class Protocol>
std::vector<proto::JoinGroupRequest::JoinGroupRequestProtocol> as_offered(const std::vector<Protocol>& protocols) {
  std::vector<proto::JoinGroupRequest::JoinGroupRequestProtocol> offered;
  offered.reserve(protocols.size());
  for (const Protocol& protocol : protocols) offered.push_back({.name = protocol.name, .metadata = protocol.metadata});
  return offered;
}

}  // namespace

consumer_group::Status GroupMigration::upgrade(std::string_view group_id) {
  const ClassicGroup& classic = *classic_groups_.find(group_id);
  RecordBuffer records;
  add_group_tombstone(records, group_id);
  if (classic.is(GroupState::kEmpty)) {
    if (!writer_.write_each(records)) return {.error = ErrorCode::kUnknownServerError};
    return {};
  }
  if (std::string_view obstacle = add_upgrade_records(classic, records); !obstacle.empty()) {
    return {ErrorCode::kGroupIdNotFound,
            fmt::format("Cannot upgrade classic group {} to consumer group because {}.", group_id, obstacle)};
  }
  // A full group has room only for the replacement of a static member.
  auto is_static = [](const auto& entry) { return entry.second->is_static(); };
  if (std::cmp_equal(classic.members().size(), policy().max_size) && std::ranges::none_of(classic.members(), is_static))
    return {ErrorCode::kGroupMaxSizeReached, "The group has reached group.consumer.max.size."};
  if (!memory_.admits(records.payload_bytes())) return {.error = ErrorCode::kCoordinatorLoadInProgress};

  writer_.write(records, coordinator::Replay::kYes, nullptr);
  consumer_group::Group* group = consumer_groups_.find(group_id);
  if (group == nullptr)
    return {ErrorCode::kUnknownServerError, "The records of the upgrade do not fit into one batch."};
  for (const auto& [id, member] : group->members()) consumer_groups_.restart_session(*member);
  return {};
}

std::string_view GroupMigration::add_upgrade_records(const ClassicGroup& group, RecordBuffer& records) const {
  if (!policy().upgrade) return "online upgrade is disabled";
  if (!group.uses_consumer_protocol()) return "the group does not use the consumer embedded protocol";
  if (std::cmp_greater(group.members().size(), policy().max_size))
    return "the group size exceeds the consumer group maximum size";

  std::vector<UpgradedMember> members;
  consumer_group::NameCounts topics;
  for (const auto& [id, member] : group.members()) {
    auto assignment = read_assignment(member->assignment, *catalog());
    auto subscription = read_subscription(subscription_bytes(group, *member), *catalog());
    if (assignment && assignment->has_user_data) {
      return "an unsupported custom assignor is in use. Please refer to the documentation or switch to a default "
             "assignor before re-attempting the upgrade";
    }
    if (!assignment || !subscription) return "the embedded consumer protocol is malformed";
    for (const std::string& topic : subscription->topics) ++topics[topic];
    members.push_back({id, upgraded_metadata(*member, std::move(*subscription)), std::move(assignment->partitions)});
  }
  if (shares_partitions(members)) return "its assignor has given a partition to more than one member";

  const std::string& id = group.id();
  int32_t epoch = std::max(group.generation(), consumer_group::Group::kInitialEpoch);
  for (const UpgradedMember& member : members) add_member_metadata(records, id, member.id, member.metadata);
  consumer_group::add_group_epoch(records, id, epoch, consumer_groups_.metadata_hash(topics));
  for (const UpgradedMember& member : members)
    consumer_group::Traits::add_member_target(records, id, member.id, &member.partitions);
  consumer_group::CommonRecords::add_target_epoch(records, id, epoch, 0);
  for (const UpgradedMember& member : members) {
    consumer_group::add_current_assignment(
        records, id, member.id,
        {.epoch = epoch, .previous_epoch = epoch, .assigned = consumer_group::with_epoch(member.partitions, epoch)});
  }
  return {};
}

bool GroupMigration::allows_downgrade(size_t members) const {
  return policy().downgrade && std::cmp_less_equal(members, config_.max_size);
}

bool GroupMigration::downgrade(consumer_group::Group& group, std::span<consumer_group::Member* const> leaving) {
  return allows_downgrade(group.members().size() - leaving.size()) &&
         convert_to_classic(group, leaving, group.epoch(), true);
}

bool GroupMigration::convert_to_classic(consumer_group::Group& group, std::span<consumer_group::Member* const> leaving,
                                        int32_t generation, bool rebalance) {
  ClassicGroup draft(classic_groups_, memory_, group.id(), GroupState::kStable, environment_.wall_ms());
  // The rebalance exists only in memory until its assignment is stored. The record therefore gets a generation that no
  // member has or reaches in that rebalance, so that the members also rejoin after a crash.
  int32_t stored_generation = rebalance && generation < INT32_MAX - 2 ? generation + 2 : generation;
  if (!copy_members(group, leaving, stored_generation, draft)) return false;
  RecordBuffer records;
  group.add_tombstones(records);
  add_group_metadata(records, draft);
  writer_.write(records, coordinator::Replay::kYes, nullptr);
  ClassicGroup* classic = classic_groups_.find(draft.id());
  if (classic == nullptr) return false;

  classic->restore(generation, draft.protocol_type(), draft.protocol_name(), draft.leader(), draft.state_timestamp());
  // The record holds only the selected protocol, but the next rebalance chooses among all protocols of the members.
  for (const auto& [id, member] : draft.members()) {
    classic->update(*classic->member(id), as_offered(member->protocols), member->rebalance_timeout_ms,
                    member->session_timeout_ms, nullptr);
  }
  classic_groups_.resume(draft.id(), rebalance);
  return true;
}

bool GroupMigration::copy_members(const consumer_group::Group& group, std::span<consumer_group::Member* const> leaving,
                                  int32_t generation, ClassicGroup& classic) {
  const std::unordered_set<const consumer_group::Member*> skipped(leaving.begin(), leaving.end());
  for (const auto& [id, member] : group.members()) {
    if (skipped.contains(member.get())) continue;
    const consumer_group::MemberMetadata& metadata = member->metadata;
    if (!metadata.classic) return false;
    auto copy = std::make_unique<ClassicMember>(classic_groups_, memory_, classic.id(), member->id);
    copy->instance_id = metadata.instance_id;
    copy->client_id = metadata.client_id;
    copy->client_host = metadata.client_host;
    copy->rebalance_timeout_ms = metadata.rebalance_timeout_ms;
    copy->session_timeout_ms = metadata.classic->session_timeout_ms;
    copy->protocol_type = kConsumerProtocolType;
    copy->set_protocols(as_offered(metadata.classic->protocols));
    classic.add(std::move(copy), nullptr);
  }
  if (classic.members().empty()) return false;
  // JoinGroup ensures a common protocol, but stored records may lack one.
  if (!classic.supports(kConsumerProtocolType, as_offered(classic.members().begin()->second->protocols))) return false;

  const std::string protocol = classic.select_protocol();
  classic.restore(generation, std::string(kConsumerProtocolType), protocol, classic.leader(), environment_.wall_ms());
  for (const auto& [id, member] : classic.members()) {
    auto bytes = write_assignment(held_partitions(group.find(id)->current), member->metadata(protocol), *catalog());
    if (!bytes) return false;
    member->set_assignment(std::move(*bytes));
  }
  return true;
}

}  // namespace pelton::broker::group
