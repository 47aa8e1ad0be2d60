// Looking at all groups: offsets that expire, offsets of topics that are gone, groups that nobody uses. A
// coordinator may have a million groups, and a group many offsets, so a sweep is deferred work.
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

// The timer lets the requests for a sweep that arrive together share one.
void GroupCoordinator::start_sweep(Sweep what) {
  wanted_ |= what;
  if (sweeping_ == 0 && !sweep_timer_.active()) environment_.timers().start(sweep_timer_, environment_.now_ns());
}

void GroupCoordinator::sweep_later() { environment_.budget().defer(sweep_work_); }

void GroupCoordinator::sweep_some() {
  constexpr int64_t kPauseMs = 1'000;
  WorkStep step(environment_.budget());
  while ((sweeping_ | wanted_) != 0) {
    if (writer_.write_error() != proto::ErrorCode::kNone)
      return environment_.timers().start(sweep_timer_, environment_.now_ns() + ns_of_ms(kPauseMs));
    if (sweeping_ == 0) {
      sweeping_ = std::exchange(wanted_, 0);
      swept_to_.reset();
      environment_.timers().cancel(sweep_timer_);
    }
    const Group* group = next_group(swept_to_);
    if (group == nullptr) {
      sweeping_ = 0;
      continue;
    }
    swept_to_ = group->id();
    GroupSweep sweep{.group_id = group->id()};
    if (tasks().is_busy(sweep.group_id)) {
      auto resume = [this, sweep](proto::ErrorCode error) mutable {
        if (error == proto::ErrorCode::kNone) sweep_as_task(std::move(sweep));
      };
      return tasks().wait(environment_.budget(), sweep.group_id, coordinator::continue_with(std::move(resume)));
    }
    if (!sweep_group(sweep, step)) return sweep_as_task(std::move(sweep));
    if (step.must_yield()) return sweep_later();
  }
}

void GroupCoordinator::sweep_as_task(GroupSweep sweep) {
  const std::string group_id = sweep.group_id;
  tasks().defer(environment_.budget(), group_id, [this, sweep = std::move(sweep)](WorkStep& step) mutable {
    if (!sweep_group(sweep, step)) return false;
    sweep_later();
    return true;
  });
}

bool GroupCoordinator::sweep_group(GroupSweep& sweep, WorkStep& step) {
  const Group* group = find_group(sweep.group_id);
  if (group == nullptr) return true;
  if (!sweep_offsets(*group, sweep, step)) return false;
  if (sweep.expired_offsets > 0 && offsets_expired_event.admit())
    offsets_expired_event.log({{"group", group->id()}, {"partitions", sweep.expired_offsets}});
  if ((sweeping_ & Sweep::kTopics) != 0)
    offsets_.for_each_pending(group->id(), [&](const TopicOffsets& topics) { forget_lost_topics(*group, topics); });

  // An id that was given out and not used yet keeps its group, but when memory is short.
  const bool waits = group->expects_member() && (sweeping_ & Sweep::kUnused) == 0;
  if (group->type() == GroupType::kShare) {
    sweep_share_group(static_cast<const share_group::Group&>(*group));
    step.add_cost(WorkBudget::kExpensive);
  } else if (expires(*group) && !sweep.keeps_offsets && !offsets_.has_pending(group->id()) && group->empty() &&
             !waits) {
    group->add_tombstones(records_);
    log_group_expired(group->id());
  }
  step.add_cost(records_.count() * kTombstoneCost);
  write_tombstones();
  return true;
}

bool GroupCoordinator::expires(const Group& group) const {
  return (sweeping_ & (Sweep::kExpiry | Sweep::kUnused)) != 0 && !foreign_keys_.contains(group.id());
}

bool GroupCoordinator::sweep_offsets(const Group& group, GroupSweep& sweep, WorkStep& step) {
  const bool checks_topics = (sweeping_ & Sweep::kTopics) != 0;
  const std::optional<OffsetRetention> retention = expires(group) ? group.offset_retention() : std::nullopt;
  const int64_t now_ms = environment_.wall_ms();
  auto has_expired = [&](const CommittedOffset& offset) {
    if (offset.expire_timestamp) return now_ms >= *offset.expire_timestamp;
    return now_ms - retention->since_ms.value_or(offset.commit_timestamp) >= config_.offsets_retention_ms;
  };
  // Consecutive offsets mostly have the same topic.
  std::optional<std::pair<std::string_view, Uuid>> checked;
  bool is_lost = false;
  bool may_expire = false;
  auto filter = [&](std::string_view topic, int32_t partition, const CommittedOffset& offset) {
    if (const std::pair current(topic, offset.topic_id); checked != current) {
      checked = current;
      is_lost = checks_topics && !directory_.exists(topic, offset.topic_id);
      may_expire = retention && !group.subscribed_to(topic);
    }
    const bool expired = may_expire && has_expired(offset) && !offsets_.has_pending(group.id(), topic, partition);
    sweep.expired_offsets += expired ? 1 : 0;
    sweep.keeps_offsets = sweep.keeps_offsets || !expired;
    return expired || is_lost;
  };
  return remove_offsets(sweep.group_id, sweep.cursor, step, filter);
}

// A share group never expires, as in Apache Kafka. One that holds nothing goes only when memory is short.
void GroupCoordinator::sweep_share_group(const share_group::Group& group) {
  if ((sweeping_ & Sweep::kTopics) != 0) share_groups_.forget_deleted_topics(group, records_);
  if ((sweeping_ & Sweep::kUnused) == 0 || !share_groups_.is_unused(group)) return;
  group.add_tombstones(records_);
  log_group_expired(group.id());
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
  write_tombstones();
}

}  // namespace pelton::broker::group
