#include "broker/coordinator/group/group_coordinator.h"

#include <algorithm>

namespace pelton::broker::group {

GroupCoordinator::GroupCoordinator(const GroupConfig& config, coordinator::Environment& environment,
                                   coordinator::RecordWriter& writer, MemoryGauge& memory,
                                   const TopicDirectory& directory, share::ShareStateChannel& share_states)
    : config_(config),
      environment_(environment),
      writer_(writer),
      memory_(memory),
      directory_(directory),
      groups_(config, environment, writer, memory, *this, all_groups_),
      offsets_(memory),
      migration_(config, environment, writer, memory, directory, groups_, consumer_groups_),
      consumer_groups_(migration_, environment, writer, memory, all_groups_),
      share_groups_(directory, environment, writer, memory, all_groups_, share_states),
      streams_groups_(directory, environment, writer, memory, all_groups_),
      adapter_(environment, writer, consumer_groups_, migration_, group_changes_) {}

void GroupCoordinator::topics_changed(const TopicChanges& changes) {
  for (GroupProtocol* protocol : protocols_) protocol->topics_changed(changes);
  auto may_be_used = [this](const TopicInfo* topic) {
    // An operation in progress may be about to commit the first offsets of the topic.
    return offsets_.has_topic(topic->name) || share_groups_.has_had_groups() || !tasks().empty();
  };
  if (std::ranges::any_of(changes.removed, may_be_used)) topics_deleted();
}

void GroupCoordinator::loaded() {
  memory_.accept_usage();
  for (GroupProtocol* protocol : protocols_) protocol->loaded();
  start_expiry_timer();
  // Topics may have been deleted before their groups' offsets were. In a cluster, the expiry check finds them.
  if (!config_.catalog_may_lag) topics_deleted();
}

void GroupCoordinator::unloaded(proto::ErrorCode error) {
  environment_.timers().cancel(expiry_timer_);
  environment_.timers().cancel(sweep_timer_);
  sweep_work_.cancel();
  tasks().unloaded(error);
  for (GroupProtocol* protocol : protocols_) protocol->unloaded(error);
  all_groups_.clear();
  verifier_.unloaded(error);
  if (offsets_.all().empty()) return;
  environment_.dispose([offsets = offsets_.release()](WorkStep& step) mutable { return free_offsets(offsets, step); });
}

}  // namespace pelton::broker::group
