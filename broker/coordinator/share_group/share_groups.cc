// The collection of groups, their sessions and their index by topic.
#include "broker/coordinator/share_group/share_groups.h"

#include <fmt/format.h>

#include "broker/core/metadata/group_settings.h"
#include "reactor/base/duration.h"

namespace pelton::broker::share_group {

// Texts from requests are shortened, so that every message fits into a protocol string.
Status ShareGroups::group_not_found(std::string_view group_id) const {
  std::string_view problem = groups_.find(group_id) != nullptr ? "is not a share group" : "not found";
  return {proto::ErrorCode::kGroupIdNotFound, fmt::format("Group {:.256} {}.", group_id, problem)};
}

void ShareGroups::loaded() {
  if (!has_had_groups_) return;
  for (const Group* group : groups_.all<Group>()) {
    const int32_t timeout_ms = share_settings(catalog(), group->id()).session_timeout_ms;
    for (const auto& [id, member] : group->members()) start_session(*member, timeout_ms);
  }
}

void ShareGroups::unloaded(proto::ErrorCode error) {
  groups_by_topic_.clear();
  for (auto& [id, change] : std::exchange(changes_, {})) change.done({.error = error}, {});
}

void ShareGroups::topics_changed(const TopicChanges& changes) {
  if (!has_had_groups_) return;
  groups_by_topic_.for_each_affected(changes, [](Group& group) { group.transient.hash_is_stale = true; });
}

void ShareGroups::subscription_changed(Group& group, const std::string& topic, bool subscribed) {
  group.transient.hash_is_stale = true;
  groups_by_topic_.set(topic, group, subscribed);
}

void ShareGroups::start_session(Member& member, int32_t timeout_ms) {
  environment_.timers().start(member.session, environment_.now_ns() + ns_of_ms(timeout_ms));
}

void ShareGroups::session_expired(Member& member) {
  // A removal that cannot be committed would make the other members' heartbeats wait for it.
  constexpr int32_t kRetryMs = 1'000;
  if (writer_.write_error() != proto::ErrorCode::kNone) return start_session(member, kRetryMs);
  constexpr std::string_view kReason = "session_timeout";
  group::log_member_timed_out(member.group.id(),
                              {kReason, member.id, member.metadata.client_id, member.metadata.client_host});
  remove_member(member, kReason);
}

bool ShareGroups::write(const RecordBuffer& records) {
  if (records.empty()) return true;
  const uint64_t before = replayed_records_;
  coordinator::Continuation* no_continuation = nullptr;
  writer_.write(records, coordinator::Replay::kYes, no_continuation);
  return replayed_records_ != before;
}

}  // namespace pelton::broker::share_group
