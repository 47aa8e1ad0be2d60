// The group epoch and the target assignment. Heartbeats start the assignor, and a large group's assignor runs on a
// worker thread. If the worker pool is full, the next heartbeat tries again.
#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "broker/coordinator/share_group/share_groups.h"
#include "broker/coordinator/share_group/simple_assignor.h"
#include "broker/core/metadata/group_settings.h"

namespace pelton::broker::share_group {
namespace {

// The shard itself computes a target for up to this sum of partitions and of the members' subscribed topics.
constexpr size_t kMaxInlineAssignmentSize = 4'000;

}  // namespace

struct ShareGroups::TargetComputation final : modern::TargetJob<Traits> {
  using TargetJob::TargetJob;

  bool is_large() const override { return size > kMaxInlineAssignmentSize; }
  void run() override {
    targets = assign_simple(input);
    input.members.clear();
  }

  size_t size = 0;
  AssignorInput input;
};

void ShareGroups::refresh_epoch(Group& group, bool raised) {
  Group::Transient& state = group.transient;
  int64_t hash = group.metadata_hash();
  if (std::exchange(state.hash_is_stale, false)) {
    std::vector<std::string_view> names;
    names.reserve(group.subscribed_topics().size());
    for (const auto& [name, count] : group.subscribed_topics()) names.emplace_back(name);
    hash = hash_of(names);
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
    const assignor::SharedAssignment& target = group.target_of(id);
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
  return modern::is_within_interval(last_ms, interval_ms, now_ms) ? interval_ms - (now_ms - last_ms) : 0;
}

void ShareGroups::update_target(Group& group, const ShareSettings& settings) {
  Group::Transient& state = group.transient;
  if (group.target_epoch() >= group.epoch() || state.assigning) return;
  if (environment_.now_ns() < state.assign_after_ns) return;
  // Members take the target's epoch, and clients treat an epoch below 1 as a request to join or leave. Such a target,
  // which an interrupted deletion leaves behind, is replaced at once.
  const bool urgent = group.target_epoch() < Group::kInitialEpoch;
  // While assignments are batched, the next one waits for the partitions that are about to be initialized.
  const bool batches = settings.assignment_interval_ms > 0 && group.target_timestamp_ms() != 0;
  if (!urgent && batches && (interval_left_ms(group, settings) > 0 || awaits_state(group))) return;
  compute_target(group, make_job(group), settings.offload_assignor && !urgent);
}

std::shared_ptr<ShareGroups::TargetComputation> ShareGroups::make_job(const Group& group) const {
  auto job = std::make_shared<TargetComputation>(group);
  AssignorInput& input = job->input;
  input.assignable = assignable_partitions(group);
  std::unordered_map<std::string_view, uint32_t> topic_indexes;
  for (const auto& [topic_id, partitions] : input.assignable) {
    topic_indexes.emplace(catalog().find(topic_id)->name, static_cast<uint32_t>(topic_indexes.size()));
    job->size += partitions.size();
  }
  std::unordered_map<const modern::Subscription*, uint32_t> subscription_indexes;
  for (const auto& [id, member] : group.members()) {
    auto [index, is_new] =
        subscription_indexes.try_emplace(member->subscription.get(), static_cast<uint32_t>(input.subscriptions.size()));
    if (is_new) {
      std::vector<uint32_t>& topics = input.subscriptions.emplace_back();
      for (const std::string& name : member->subscription->topic_names) {
        if (auto topic = topic_indexes.find(name); topic != topic_indexes.end()) topics.push_back(topic->second);
      }
      std::ranges::sort(topics);
    }
    input.members.push_back({index->second, group.target_of(id)});
    job->size += input.subscriptions[index->second].size();
  }
  return job;
}

void ShareGroups::target_stored(Group& group) {
  Group::Transient& state = group.transient;
  state.skip_interval = false;
  if (!changes_.contains(group.id())) state.await_state_until_ns = 0;
  note_progress(group);
}

std::string_view ShareGroups::assignor_name(const Group&) const { return kAssignorName; }

}  // namespace pelton::broker::share_group
