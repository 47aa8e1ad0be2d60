// The collection of groups, their timers and their index by topic.
#include "broker/coordinator/consumer/consumer_groups.h"

#include <algorithm>
#include <array>

#include "broker/coordinator/consumer/group_settings.h"
#include "broker/core/metadata/well_known.h"
#include "reactor/base/duration.h"

namespace pelton::broker::consumer_group {

bool is_enabled(const CatalogSnapshot& catalog) {
  return catalog.broker_config()->consumer_groups.enabled && catalog.feature_level(kGroupVersionFeature) >= 1;
}

ConsumerGroups::ConsumerGroups(Host& host, coordinator::Environment& environment, coordinator::RecordWriter& writer,
                               MemoryGauge& memory, group::GroupMap& groups)
    : host_(host), environment_(environment), writer_(writer), memory_(memory), groups_(groups) {}

void ConsumerGroups::loaded() {
  for (const Group* group : all()) {
    for (const auto& [id, member] : group->members()) {
      restart_session(*member);
      if (member->current.state == MemberState::kUnrevokedPartitions && member->current.epoch != kStaticLeaveEpoch)
        start_timeout(*member, Timeout::kRebalance, member->metadata.rebalance_timeout_ms);
    }
  }
}

void ConsumerGroups::topics_changed(const TopicChanges& changes) {
  if (changes.changed.empty() && changes.removed.empty()) return;
  ++topics_version_;
  groups_by_topic_.for_each_affected(changes, [](Group& group) { group.transient.hash_is_stale = true; });
}

void ConsumerGroups::subscription_changed(Group& group, const std::string& topic, bool subscribed) {
  groups_by_topic_.set(topic, group, subscribed);
}

void ConsumerGroups::restart_session(Member& member) {
  const std::optional<ClassicMetadata>& classic = member.metadata.classic;
  start_timeout(member, Timeout::kSession,
                classic ? classic->session_timeout_ms : settings_of(catalog(), member.group.id()).session_timeout_ms);
}

void ConsumerGroups::start_timeout(Member& member, Timeout timeout, int32_t delay_ms) {
  environment_.timers().start(member.timer(timeout), environment_.now_ns() + ns_of_ms(std::max(delay_ms, 0)));
}

void ConsumerGroups::cancel_timeout(Member& member, Timeout timeout) {
  environment_.timers().cancel(member.timer(timeout));
}

void ConsumerGroups::timed_out(Member& member, Timeout timeout) {
  // A removal that cannot be committed would make the other members' heartbeats wait for it.
  constexpr int32_t kRetryMs = 1'000;
  if (writer_.write_error() != proto::ErrorCode::kNone) return start_timeout(member, timeout, kRetryMs);
  const std::string_view reason = timeout == Timeout::kSession       ? "session_timeout"
                                  : timeout == Timeout::kClassicSync ? "sync_timeout"
                                                                     : "rebalance_timeout";
  const RebalanceCause cause{reason, member.id, member.metadata.client_id, member.metadata.client_host};
  group::log_member_timed_out(member.group.id(), cause);
  remove_members(member.group, std::array{&member}, cause);
}

bool ConsumerGroups::write(const RecordBuffer& records) {
  if (records.empty()) return true;
  uint64_t before = replayed_records_;
  coordinator::Continuation* no_continuation = nullptr;
  writer_.write(records, coordinator::Replay::kYes, no_continuation);
  return replayed_records_ != before;
}

}  // namespace pelton::broker::consumer_group
