// Computes and stores the target assignment of a streams group. Heartbeats start the computation, and a group has at
// most one in flight. If the worker pool is full, the next heartbeat tries again.
#include <memory>
#include <utility>
#include <vector>

#include "broker/coordinator/streams/sticky_assignor.h"
#include "broker/coordinator/streams/streams_groups.h"

namespace pelton::broker::streams_group {

// It copies its input from the group, so that any thread can run it. Targets and offsets are immutable and shared.
struct StreamsGroups::TargetComputation final : modern::TargetJob<Traits> {
  // The sum of the members, the tasks and the reported offsets, up to which the shard computes a target itself.
  static constexpr size_t kMaxInlineSize = 2000;

  TargetComputation(const Group& group, int32_t standby_replicas)
      : TargetJob(group), input{.standby_replicas = standby_replicas} {
    const ConfiguredTopology& configured = *group.transient.configured;
    input.members.reserve(group.members().size());
    for (const auto& [id, member] : group.members()) {
      const MemberMetadata& metadata = member->metadata;
      input.members.push_back(
          {member->id, metadata.instance_id, metadata.process_id, group.target_of(id), member->task_offsets});
      size += 1 + (member->task_offsets ? member->task_offsets->size() : 0) + (*group.target_of(id))[kActive].size();
    }
    if (!configured.is_ready()) return;
    for (const auto& [id, tasks] : configured.task_counts) {
      const bool stateful = !configured.topology->by_id().at(id)->state_changelog_topics.empty();
      input.subtopologies.push_back({std::string(id), tasks, stateful});
      size += static_cast<size_t>(tasks) * (stateful ? 1 + static_cast<size_t>(standby_replicas) : 1);
    }
  }

  bool is_large() const override { return size > kMaxInlineSize; }
  void run() override {
    for (Tasks& tasks : assign_sticky(input)) targets.push_back(std::make_shared<const Tasks>(std::move(tasks)));
    input.members.clear();
  }

  AssignorInput input;
  size_t size = 0;
};

namespace {

// A topology can name topics that are created later, so the memory of its tasks is admitted when they appear. A
// rebalance of the same tasks is always admitted.
bool admit_tasks(Group& group, const StreamsSettings& settings, MemoryGauge& memory) {
  const ConfiguredTopology& configured = *group.transient.configured;
  size_t tasks = 0;
  for (const auto& [id, count] : configured.task_counts) tasks += static_cast<size_t>(count);
  const size_t admitted = group.admitted_tasks();
  if (!configured.is_ready() || tasks <= admitted) return true;
  const size_t copies = 1 + static_cast<size_t>(settings.standby_replicas);
  if (!memory.admits((tasks - admitted) * copies * Member::kHeldTaskBytes)) return false;
  group.set_admitted_tasks(tasks);
  return true;
}

}  // namespace

std::string_view StreamsGroups::update_target(Group& group, const StreamsSettings& settings) {
  Group::Transient& state = group.transient;
  // Members take the target's epoch, and clients treat an epoch below 1 as a request to join or leave. An interrupted
  // deletion leaves such a target behind.
  if (group.target_epoch() < Group::kInitialEpoch) {
    RecordBuffer records;
    CommonRecords::add_target_epoch(records, group.id(), Group::kInitialEpoch, 0);
    write(records);
  }
  if (environment_.now_ns() < state.delay_until_ns)
    return "Assignment delayed due to the configured initial rebalance delay.";
  if (group.target_epoch() >= group.epoch() || state.assigning) return {};
  if (environment_.now_ns() < state.assign_after_ns)
    return "Assignment delayed because it exceeds max.message.bytes of __consumer_offsets.";
  if (modern::is_within_interval(group.target_timestamp_ms(), settings.assignment_interval_ms, environment_.wall_ms()))
    return "Assignment delayed due to the configured assignment interval.";
  if (!admit_tasks(group, settings, memory_))
    return "Assignment delayed because the broker has reached pelton.groups.max.bytes.";

  auto computation = std::make_shared<TargetComputation>(group, settings.standby_replicas);
  compute_target(group, computation, settings.offload_assignor);
  return {};
}

}  // namespace pelton::broker::streams_group
