// Looking at all groups: offsets that expire, offsets of topics that are gone, groups that nobody uses. A
// coordinator may have a million groups, so that a sweep takes some of them each millisecond.
#include <utility>

#include "broker/coordinator/group/group_coordinator.h"
#include "reactor/base/duration.h"
#include "reactor/base/event_log.h"

namespace pelton::broker::group {
namespace {

constinit EventKind group_expired_event{"group_expired", "Deleted a group that has no members and no offsets"};
constinit EventKind offsets_expired_event{"offsets_expired", "Deleted expired offsets"};

void log_group_expired(std::string_view group_id) {
  if (group_expired_event.admit()) group_expired_event.log({{"group", group_id}});
}

}  // namespace

void GroupCoordinator::start_expiry_timer() {
  uint64_t interval_ns = ns_of_ms(config_.offsets_retention_check_interval_ms);
  environment_.timers().start(expiry_timer_, environment_.now_ns() + interval_ns);
}

void GroupCoordinator::expiry_due() {
  expire_offsets();
  if (config_.catalog_may_lag) topics_deleted();
  start_expiry_timer();
}

void GroupCoordinator::start_sweep(Sweep what) {
  wanted_ |= what;
  if (sweep_timer_.active()) return;
  environment_.timers().start(sweep_timer_, environment_.now_ns());
}

void GroupCoordinator::sweep_slice() {
  constexpr int64_t kPauseMs = 1'000;
  if (writer_.write_error() != proto::ErrorCode::kNone)
    return environment_.timers().start(sweep_timer_, environment_.now_ns() + ns_of_ms(kPauseMs));
  if (sweeping_ == 0) {
    sweeping_ = std::exchange(wanted_, 0);
    swept_to_.reset();
  }
  int64_t now = environment_.wall_ms();
  records_.clear();
  auto last = visit_after(swept_to_, kGroupsPerSlice, [&](const Group& group) { sweep_group(group, now); });
  writer_.write_each(records_);
  records_.clear();
  if (!last) {
    sweeping_ = 0;
    if (wanted_ == 0) return;
  }
  swept_to_ = std::move(last);
  environment_.timers().start(sweep_timer_, environment_.now_ns());
}

void GroupCoordinator::sweep_group(const Group& group, int64_t now_ms) {
  if ((sweeping_ & Sweep::kTopics) != 0) forget_lost_topics(group);
  if (group.type() == GroupType::kShare) return sweep_share_group(static_cast<const share_group::Group&>(group));
  if ((sweeping_ & (Sweep::kExpiry | Sweep::kUnused)) == 0 || foreign_keys_.contains(group.id())) return;
  // An id that was given out and not used yet keeps its group, but when memory is short.
  bool waits = group.expects_member() && (sweeping_ & Sweep::kUnused) == 0;
  bool nothing_left = expire_group_offsets(group, now_ms);
  if (!nothing_left || !group.empty() || waits) return;
  group.add_tombstones(records_);
  log_group_expired(group.id());
}

// A share group never expires, as in Apache Kafka. One that holds nothing goes only when memory is short.
void GroupCoordinator::sweep_share_group(const share_group::Group& group) {
  if ((sweeping_ & Sweep::kTopics) != 0) share_groups_.forget_deleted_topics(group, records_);
  if ((sweeping_ & Sweep::kUnused) == 0 || !share_groups_.is_unused(group)) return;
  group.add_tombstones(records_);
  log_group_expired(group.id());
}

bool GroupCoordinator::expire_group_offsets(const Group& group, int64_t now_ms) {
  const TopicOffsets* topics = offsets_.find(group.id());
  if (topics == nullptr) return !offsets_.has_pending(group.id());

  std::optional<OffsetRetention> retention = group.offset_retention();
  if (!retention) return false;

  bool nothing_left = true;
  size_t expired_offsets = 0;
  for (const auto& [topic, partitions] : *topics) {
    if (group.subscribed_to(topic)) {
      nothing_left = false;
      continue;
    }
    for (const auto& [partition, offset] : partitions) {
      int64_t since = retention->since_ms.value_or(offset.commit_timestamp);
      bool expired = offset.expire_timestamp ? now_ms >= *offset.expire_timestamp
                                             : now_ms - since >= config_.offsets_retention_ms;
      if (expired && !offsets_.has_pending(group.id(), topic, partition)) {
        add_offset_tombstone(records_, group.id(), topic, partition);
        ++expired_offsets;
      } else {
        nothing_left = false;
      }
    }
  }
  if (expired_offsets > 0 && offsets_expired_event.admit())
    offsets_expired_event.log({{"group", group.id()}, {"partitions", expired_offsets}});
  return nothing_left && !offsets_.has_pending(group.id());
}

void GroupCoordinator::forget_lost_topics(const Group& group) {
  if (const TopicOffsets* topics = offsets_.find(group.id())) forget_lost_topics(group, *topics);
  offsets_.for_each_pending(group.id(), [&](const TopicOffsets& topics) {
    forget_lost_topics(group, topics);
  });
}

void GroupCoordinator::forget_lost_topics(const Group& group, const TopicOffsets& topics) {
  for (const auto& [topic, partitions] : topics) {
    for (const auto& [partition, offset] : partitions) {
      if (!directory_.exists(topic, offset.topic_id))
        add_offset_tombstone(records_, group.id(), topic, partition);
    }
  }
}

void GroupCoordinator::group_unused(const ClassicGroup& group) {
  if (offsets_.find(group.id()) != nullptr || offsets_.has_pending(group.id())) return;
  if (foreign_keys_.contains(group.id())) return;
  log_group_expired(group.id());
  records_.clear();
  add_group_tombstone(records_, group.id());
  writer_.write_each(records_);
  records_.clear();
}

}  // namespace pelton::broker::group
