// Loads streams groups, paces the creation of their topics, and removes their members.
#include "broker/coordinator/streams/streams_groups.h"

#include <fmt/format.h>

#include <limits>

#include "broker/coordinator/streams/sticky_assignor.h"
#include "reactor/base/duration.h"

namespace pelton::broker::streams_group {

StreamsGroups::StreamsGroups(const group::TopicDirectory& directory, coordinator::Environment& environment,
                             coordinator::RecordWriter& writer, MemoryGauge& memory, group::GroupMap& groups)
    : ModernProtocol(environment, writer, memory, groups), directory_(directory) {}

void StreamsGroups::loaded() {
  for (Group* group : all()) {
    const int32_t session_timeout_ms = streams_settings(catalog(), group->id()).session_timeout_ms;
    for (const auto& [id, member] : group->members()) {
      start_timeout(*member, Timeout::kSession, session_timeout_ms);
      if (member->current.is_revoking())
        start_timeout(*member, Timeout::kRebalance, member->metadata.rebalance_timeout_ms);
      group->set_admitted_tasks(group->admitted_tasks() + (*group->target_of(id))[kActive].size());
      // The epoch is not stored. It must not repeat one that a member has received from the previous coordinator.
      if (member->metadata.endpoint)
        group->transient.endpoint_epoch =
            static_cast<int32_t>(environment_.random() % std::numeric_limits<int32_t>::max());
    }
  }
}

bool StreamsGroups::begin_topic_creation(std::string_view group_id) {
  Group* group = find(group_id);
  if (group == nullptr || environment_.now_ns() < group->transient.create_after_ns) return false;
  const int32_t interval_ms = streams_settings(catalog(), group_id).heartbeat_interval_ms;
  group->transient.create_after_ns = environment_.now_ns() + 2 * ns_of_ms(interval_ms);
  group->transient.creation_failure.clear();
  return true;
}

void StreamsGroups::topic_creation_failed(std::string_view group_id, std::string_view topic, std::string_view reason) {
  Group* group = find(group_id);
  if (group != nullptr && group->transient.creation_failure.empty())
    group->transient.creation_failure = fmt::format("{:.256} ({:.256})", topic, reason);
}

void StreamsGroups::remove_member(Member& member, std::string_view reason) {
  Group& group = member.group;
  GroupMetadata metadata = group.metadata();
  metadata.epoch = modern::next_epoch(metadata.epoch);
  if (member.metadata.endpoint) group.endpoints_changed();
  RecordBuffer records;
  add_group_metadata(records, group.id(), metadata);
  write_removal(records, member, metadata.epoch, reason);
  if (group.empty()) {
    group.transient.shutdown_requester.reset();
    group.set_admitted_tasks(0);
  }
}

std::string_view StreamsGroups::assignor_name(const Group&) const { return kAssignorName; }

}  // namespace pelton::broker::streams_group
