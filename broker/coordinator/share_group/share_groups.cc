// The collection of groups, their sessions and their index by topic.
#include "broker/coordinator/share_group/share_groups.h"

#include "broker/core/metadata/group_settings.h"

namespace pelton::broker::share_group {

void ShareGroups::loaded() {
  if (!has_had_groups()) return;
  for (const Group* group : all()) {
    const int32_t timeout_ms = share_settings(catalog(), group->id()).session_timeout_ms;
    for (const auto& [id, member] : group->members()) start_timeout(*member, modern::Timeout::kSession, timeout_ms);
  }
}

void ShareGroups::unloaded(proto::ErrorCode error) {
  ModernProtocol::unloaded(error);
  for (auto& [id, change] : std::exchange(changes_, {})) change.done({.error = error}, {});
}

void ShareGroups::topic_use_changed(Group& group, std::string_view topic, bool used) {
  group.transient.hash_is_stale = true;
  ModernProtocol::topic_use_changed(group, topic, used);
}

}  // namespace pelton::broker::share_group
