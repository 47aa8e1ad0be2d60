// Computes and stores the target assignment of a streams group. Heartbeats start the computation, and a group has at
// most one in flight. If the worker pool is full, the next heartbeat tries again.
#include <memory>
#include <utility>
#include <vector>

#include "broker/coordinator/streams/sticky_assignor.h"
#include "broker/coordinator/streams/streams_groups.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"

namespace pelton::broker::streams_group {

// It copies its input from the group, so that any thread can run it. Targets and offsets are immutable and shared.
struct StreamsGroups::TargetComputation {
  // The sum of the members, the tasks and the reported offsets, up to which the shard computes a target itself.
  static constexpr size_t kMaxInlineSize = 2000;

  TargetComputation(const Group& group, int32_t standby_replicas)
      : epoch(group.epoch()), input{.standby_replicas = standby_replicas} {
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
  void run() { targets = assign_sticky(input); }

  int32_t epoch;
  AssignorInput input;
  size_t size = 0;
  std::vector<Tasks> targets;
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
  if (group.target_epoch() < kInitialEpoch) {
    RecordBuffer records;
    add_target_epoch(records, group.id(), kInitialEpoch, 0);
    write(records);
  }
  if (environment_.now_ns() < state.delay_until_ns)
    return "Assignment delayed due to the configured initial rebalance delay.";
  if (group.target_epoch() >= group.epoch() || state.assigning) return {};
  if (environment_.now_ns() < state.assign_after_ns)
    return "Assignment delayed because it exceeds max.message.bytes of __consumer_offsets.";
  if (consumer_group::is_within_interval(group.target_timestamp_ms(), settings.assignment_interval_ms,
                                         environment_.wall_ms()))
    return "Assignment delayed due to the configured assignment interval.";
  if (!admit_tasks(group, settings, memory_))
    return "Assignment delayed because the broker has reached pelton.groups.max.bytes.";

  auto computation = std::make_shared<TargetComputation>(group, settings.standby_replicas);
  if (!settings.offload_assignor || computation->size <= TargetComputation::kMaxInlineSize) {
    computation->run();
    store_target(group, *computation);
    return {};
  }
  auto token = std::make_shared<Group*>(&group);
  // While the group exists, so does this object.
  auto done = [this, weak = std::weak_ptr(token), computation] {
    if (std::shared_ptr<Group*> alive = weak.lock()) store_target(**alive, *computation);
  };
  if (environment_.offload([computation] { computation->run(); }, std::move(done))) state.assigning = std::move(token);
  return {};
}

// Members may have come and gone during the computation. The result is still a valid target for its epoch, and the
// group epoch is then ahead of it, so a group with constant changes keeps making progress.
void StreamsGroups::store_target(Group& group, const TargetComputation& computation) {
  constexpr uint64_t kOversizedRetryNs = ns_of_ms(10'000);
  group.transient.assigning = nullptr;
  if (group.target_epoch() >= computation.epoch || writer_.write_error() != proto::ErrorCode::kNone) return;
  RecordBuffer records;
  for (size_t i = 0; i < computation.targets.size(); ++i) {
    const AssignorInput::Member& input = computation.input.members[i];
    // The replacement of a static member takes over its target, possibly without a new group epoch.
    const Member* member = group.find(input.id);
    if (member == nullptr && input.instance_id) member = group.find_static(*input.instance_id);
    if (member == nullptr) continue;
    if (!group.targets().contains(member->id) || *group.target_of(member->id) != computation.targets[i])
      add_member_target(records, group.id(), member->id, computation.targets[i]);
  }
  // The records may need several batches. The epoch goes last, so the target is computed again after a crash.
  if (!writer_.write_each(records)) {
    log_warn("The assignment of a member of streams group {} exceeds max.message.bytes of __consumer_offsets",
             printable(group.id()));
    group.transient.assign_after_ns = environment_.now_ns() + kOversizedRetryNs;
    return;
  }
  records.clear();
  add_target_epoch(records, group.id(), computation.epoch, environment_.wall_ms());
  write(records);
}

}  // namespace pelton::broker::streams_group
