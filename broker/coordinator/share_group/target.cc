// The group epoch and the target assignment. Heartbeats start the assignor, and a large group's assignor runs on a
// worker thread. If the worker pool is full, the next heartbeat tries again.
#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "broker/coordinator/consumer/metadata_hash.h"
#include "broker/coordinator/share_group/share_groups.h"
#include "broker/coordinator/share_group/simple_assignor.h"
#include "broker/core/metadata/group_settings.h"
#include "reactor/base/duration.h"

namespace pelton::broker::share_group {
namespace {

// The shard itself computes a target for up to this sum of partitions and of the members' subscribed topics.
constexpr size_t kMaxInlineAssignmentSize = 4'000;
constexpr uint64_t kOversizedTargetRetryNs = ns_of_ms(10'000);

}  // namespace

// It holds copies of its input, so a worker thread may fill in the targets.
struct ShareGroups::TargetJob {
  int32_t epoch = 0;
  size_t size = 0;
  std::vector<std::string> member_ids;
  AssignorInput input;
  std::vector<assignor::SharedAssignment> targets;
};

void ShareGroups::refresh_epoch(Group& group, bool raised) {
  Group::Transient& state = group.transient;
  int64_t hash = group.metadata_hash();
  if (std::exchange(state.hash_is_stale, false)) {
    std::vector<std::string_view> names;
    names.reserve(group.subscribed_topics().size());
    for (const auto& [name, count] : group.subscribed_topics()) names.emplace_back(name);
    hash = consumer_group::group_hash(catalog(), names);
    state.may_lack_state = true;
  }
  const bool topics_changed = hash != group.metadata_hash();
  // A target that is still to come may include the partitions, so the check waits for it.
  const bool unassigned = group.target_epoch() >= group.epoch() && std::exchange(state.may_have_unassigned, false) &&
                          has_unassigned_partition(group);
  if (!topics_changed && !unassigned && group.epoch() >= Group::kInitialEpoch) return;
  RecordBuffer records;
  add_group_epoch(records, group.id(), raised ? group.epoch() : group.next_epoch(), hash);
  write(records);
  if (!raised)
    note_rebalance(group, group.epoch(), {.reason = topics_changed ? "topics_changed" : "partitions_initialized"});
}

assignor::Assignment ShareGroups::assignable_partitions(const Group& group) const {
  assignor::Assignment assignable;
  for (const auto& [id, topic] : group.state_partitions().initialized) {
    const TopicInfo* info = catalog().find(id);
    if (info == nullptr || !group.subscribed_to(info->name)) continue;
    // In a cluster, the previous coordinator may have known more partitions than this broker's catalog does.
    auto begin = std::ranges::lower_bound(topic.partitions, 0);
    auto end = std::ranges::lower_bound(topic.partitions, static_cast<int32_t>(info->partitions.size()));
    if (begin != end) assignable.push_back({id, {begin, end}});
  }
  return assignable;
}

bool ShareGroups::has_unassigned_partition(const Group& group) const {
  std::map<Uuid, std::vector<int32_t>> assigned;
  for (const auto& [id, member] : group.members()) {
    const assignor::SharedAssignment target = group.target_of(id);
    if (!target) continue;
    for (const auto& [topic_id, partitions] : *target) {
      std::vector<int32_t>& all = assigned[topic_id];
      all.insert(all.end(), partitions.begin(), partitions.end());
    }
  }
  return std::ranges::any_of(assignable_partitions(group), [&](const assignor::TopicAssignment& topic) {
    std::vector<int32_t>& all = assigned[topic.topic_id];
    std::ranges::sort(all);
    return !std::ranges::includes(all, topic.partitions);
  });
}

bool ShareGroups::awaits_state(const Group& group) const {
  return environment_.now_ns() < group.transient.await_state_until_ns && changes_.contains(group.id());
}

int64_t ShareGroups::interval_left_ms(const Group& group, const ShareSettings& settings) const {
  const int64_t last_ms = group.target_timestamp_ms();
  const int64_t now_ms = environment_.wall_ms();
  const int32_t interval_ms = group.transient.skip_interval ? 0 : settings.assignment_interval_ms;
  return consumer_group::is_within_interval(last_ms, interval_ms, now_ms) ? interval_ms - (now_ms - last_ms) : 0;
}

void ShareGroups::update_target(Group& group, const ShareSettings& settings) {
  Group::Transient& state = group.transient;
  if (group.target_epoch() >= group.epoch() || state.assignor_job != 0) return;
  if (environment_.now_ns() < state.assign_after_ns) return;
  // Members take the target's epoch, and clients treat an epoch below 1 as a request to join or leave. Such a target,
  // which an interrupted deletion leaves behind, is replaced at once.
  const bool urgent = group.target_epoch() < Group::kInitialEpoch;
  // While assignments are batched, the next one waits for the partitions that are about to be initialized.
  const bool batches = settings.assignment_interval_ms > 0 && group.target_timestamp_ms() != 0;
  if (!urgent && batches && (interval_left_ms(group, settings) > 0 || awaits_state(group))) return;

  std::shared_ptr<TargetJob> job = make_job(group);
  auto work = [job] { job->targets = assign_simple(job->input); };
  if (urgent || !settings.offload_assignor || job->size <= kMaxInlineAssignmentSize) {
    work();
    return store_target(group, *job);
  }
  if (!self_) self_ = std::make_shared<ShareGroups*>(this);
  auto done = [self = std::weak_ptr(self_), id = group.id(), number = ++last_job_, job] {
    const std::shared_ptr<ShareGroups*> groups = self.lock();
    Group* found = groups ? (*groups)->find(id) : nullptr;
    if (found != nullptr && found->transient.assignor_job == number) (*groups)->store_target(*found, *job);
  };
  if (environment_.offload(std::move(work), std::move(done))) state.assignor_job = last_job_;
}

std::shared_ptr<ShareGroups::TargetJob> ShareGroups::make_job(const Group& group) const {
  auto job = std::make_shared<TargetJob>();
  job->epoch = group.epoch();
  AssignorInput& input = job->input;
  input.assignable = assignable_partitions(group);
  std::unordered_map<std::string_view, uint32_t> topic_indexes;
  for (const auto& [topic_id, partitions] : input.assignable) {
    topic_indexes.emplace(catalog().find(topic_id)->name, static_cast<uint32_t>(topic_indexes.size()));
    job->size += partitions.size();
  }
  std::unordered_map<const TopicNames*, uint32_t> subscription_indexes;
  for (const auto& [id, member] : group.members()) {
    auto [index, is_new] =
        subscription_indexes.try_emplace(member->subscription, static_cast<uint32_t>(input.subscriptions.size()));
    if (is_new) {
      std::vector<uint32_t>& topics = input.subscriptions.emplace_back();
      for (const std::string& name : *member->subscription) {
        if (auto topic = topic_indexes.find(name); topic != topic_indexes.end()) topics.push_back(topic->second);
      }
      std::ranges::sort(topics);
    }
    job->member_ids.emplace_back(id);
    input.members.push_back({index->second, group.target_of(id)});
    job->size += input.subscriptions[index->second].size();
  }
  return job;
}

// Members may have come and gone during the computation. The result is still a valid target for its epoch, and the
// group epoch is then ahead of it, so a group with constant changes keeps making progress.
void ShareGroups::store_target(Group& group, const TargetJob& job) {
  Group::Transient& state = group.transient;
  state.assignor_job = 0;
  if (group.target_epoch() >= job.epoch) return;
  RecordBuffer records;
  for (size_t i = 0; i < job.member_ids.size(); ++i) {
    const std::string& id = job.member_ids[i];
    auto stored = group.targets().find(id);
    if (group.find(id) != nullptr && (stored == group.targets().end() || stored->second != job.targets[i]))
      add_member_target(records, group.id(), id, job.targets[i].get());
  }
  // The records may need several batches. The epoch goes last, so the target is computed again after a crash.
  if (!writer_.write_each(records)) {
    log_warn("The assignment of a member of share group {} exceeds max.message.bytes of __consumer_offsets",
             group.id());
    state.assign_after_ns = environment_.now_ns() + kOversizedTargetRetryNs;
    return;
  }
  records.clear();
  add_target_epoch(records, group.id(), job.epoch, environment_.wall_ms());
  write(records);
  state.skip_interval = false;
  if (!changes_.contains(group.id())) state.await_state_until_ns = 0;
  note_progress(group);
}

void ShareGroups::note_rebalance(Group& group, int32_t epoch, const group::RebalanceCause& cause) {
  if (!group.transient.rebalance_began_ns) group.transient.rebalance_began_ns = environment_.now_ns();
  group::log_rebalance_started({group.id(), to_string(Group::kType), epoch}, cause);
}

// Members revoke nothing, so a rebalance is complete when its target exists.
void ShareGroups::note_progress(Group& group) {
  std::optional<uint64_t>& began_ns = group.transient.rebalance_began_ns;
  if (!began_ns || group.target_epoch() < group.epoch()) return;
  group::log_rebalance_completed({group.id(), to_string(Group::kType), group.epoch(), group.member_count()},
                                 kAssignorName, environment_.now_ns() - *began_ns);
  began_ns.reset();
}

}  // namespace pelton::broker::share_group
