// The collection of groups and the sessions of their members.
#include "broker/coordinator/consumer/consumer_groups.h"

#include <array>

#include "broker/coordinator/consumer/group_settings.h"
#include "broker/core/metadata/well_known.h"

namespace pelton::broker::consumer_group {

bool is_enabled(const CatalogSnapshot& catalog) {
  return catalog.broker_config()->consumer_groups.enabled && catalog.feature_level(kGroupVersionFeature) >= 1;
}

ConsumerGroups::ConsumerGroups(Host& host, coordinator::Environment& environment, coordinator::RecordWriter& writer,
                               MemoryGauge& memory, group::GroupMap& groups)
    : ModernProtocol(environment, writer, memory, groups), host_(host) {}

void ConsumerGroups::loaded() {
  for (const Group* group : all()) {
    for (const auto& [id, member] : group->members()) {
      restart_session(*member);
      if (member->current.is_revoking())
        start_timeout(*member, Timeout::kRebalance, member->metadata.rebalance_timeout_ms);
    }
  }
}

void ConsumerGroups::topics_changed(const TopicChanges& changes) {
  if (changes.changed.empty() && changes.removed.empty()) return;
  ++topics_version_;
  ModernProtocol::topics_changed(changes);
}

void ConsumerGroups::restart_session(Member& member) {
  const std::optional<ClassicMetadata>& classic = member.metadata.classic;
  start_timeout(member, Timeout::kSession,
                classic ? classic->session_timeout_ms : settings_of(catalog(), member.group.id()).session_timeout_ms);
}

void ConsumerGroups::remove_member(Member& member, std::string_view reason) {
  remove_members(member.group, std::array{&member}, member.cause(reason));
}

}  // namespace pelton::broker::consumer_group
