// Initializes, alters and deletes a group's state in the share coordinator. Each change has three steps: a record
// announces it, the calls follow once that record is committed, and a second record stores their outcome. The log
// therefore lists every partition that may have state, and lists a partition as initialized only if it has state.
//
// If only a part of a topic's first initialization succeeds, the coordinator repeats the rest with the start offset -1.
// The records do not distinguish that rest from added partitions, so a new coordinator starts it at 0, which skips no
// record.
#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/coordinator/share_group/share_groups.h"
#include "broker/core/metadata/group_settings.h"
#include "reactor/base/backoff.h"
#include "reactor/base/duration.h"

namespace pelton::broker::share_group {
namespace {

constexpr int32_t kFirstInitializeBackoffMs = 1'000;

Status too_many_partitions() {
  return {proto::ErrorCode::kUnknownServerError,
          "The list of the group's partitions exceeds max.message.bytes of __consumer_offsets."};
}

bool succeeded(const PartitionCall& call) { return call.result.error == proto::ErrorCode::kNone; }

// The added partitions are sorted.
void add_partitions(StateTopic& topic, std::string_view name, const std::vector<int32_t>& added) {
  std::vector<int32_t> merged;
  std::ranges::set_union(topic.partitions, added, std::back_inserter(merged));
  topic = {std::string(name), std::move(merged)};
}

// A topic that was deleted during the calls is no longer listed, and stays so.
void store_initialized(StatePartitions& state, std::span<const PartitionCall> calls) {
  std::map<Uuid, std::vector<int32_t>> done;
  for (const PartitionCall& call : calls) {
    if (succeeded(call)) done[call.topic_id].push_back(call.partition);
  }
  for (const auto& [id, partitions] : done) {
    auto pending = state.initializing.find(id);
    if (pending == state.initializing.end()) continue;
    add_partitions(state.initialized[id], pending->second.name, partitions);
    std::erase_if(pending->second.partitions,
                  [&](int32_t partition) { return has_partition(state.initialized, id, partition); });
    if (pending->second.partitions.empty()) state.initializing.erase(pending);
  }
}

// Returns how many of the topic's partitions start where share.auto.offset.reset specifies. The others were added after
// the group began to read the topic, and start at offset 0 so that none of their records is skipped (KAFKA-20742).
size_t note_first_partition_count(Group& group, const TopicInfo& topic) {
  std::map<Uuid, size_t>& counts = group.transient.first_partition_counts;
  if (!group.state_partitions().initialized.contains(topic.id)) counts[topic.id] = topic.partitions.size();
  auto count = counts.find(topic.id);
  return count != counts.end() ? count->second : 0;
}

bool has_all_partitions(const StateTopics& topics, const TopicInfo& topic) {
  auto found = topics.find(topic.id);
  if (found == topics.end() || found->second.partitions.empty()) return false;
  const std::vector<int32_t>& partitions = found->second.partitions;
  return partitions.size() == topic.partitions.size() && partitions.front() == 0 &&
         std::cmp_equal(partitions.back(), partitions.size() - 1);
}

void store_deleted(StatePartitions& state, std::span<const PartitionCall> calls) {
  std::set<Uuid> failed;
  for (const PartitionCall& call : calls) {
    if (!succeeded(call)) failed.insert(call.topic_id);
  }
  for (const PartitionCall& call : calls) {
    if (!failed.contains(call.topic_id)) state.deleting.erase(call.topic_id);
  }
}

}  // namespace

void ShareGroups::initialize_partitions(Group& group, const ShareSettings& settings) {
  Group::Transient& state = group.transient;
  if (!state.may_lack_state || environment_.now_ns() < state.initialize_after_ns || changes_.contains(group.id()))
    return;
  state.may_lack_state = false;
  const StatePartitions& known = group.state_partitions();
  std::vector<PartitionCall> calls;
  bool repeats = false;
  for (const auto& [name, count] : group.subscribed_topics()) {
    const TopicInfo* topic = catalog().find(name);
    if (topic == nullptr) continue;
    const size_t first_count = note_first_partition_count(group, *topic);
    if (has_all_partitions(known.initialized, *topic)) continue;
    for (int32_t index = 0; std::cmp_less(index, topic->partitions.size()); ++index) {
      if (has_partition(known.initialized, topic->id, index)) continue;
      const int64_t start_offset = std::cmp_less(index, first_count) ? -1 : 0;
      calls.push_back({.topic_id = topic->id, .partition = index, .start_offset = start_offset});
      repeats = repeats || has_partition(known.initializing, topic->id, index);
    }
  }
  if (calls.empty()) return;
  // Neither a slow share coordinator nor a series of new topics delays a target by more than one heartbeat interval.
  if (state.await_state_until_ns == 0)
    state.await_state_until_ns = environment_.now_ns() + ns_of_ms(settings.heartbeat_interval_ms);
  // The call of an earlier attempt may still arrive, and would reset a partition that is in use by then. A higher state
  // epoch fences it.
  begin_initialization(group.id(), std::move(calls), repeats, false,
                       [this, &group](const Status& status, std::span<const PartitionCall> ended) {
                         initialization_ended(group, status, ended);
                       });
}

void ShareGroups::initialization_ended(Group& group, const Status& status, std::span<const PartitionCall> calls) {
  Group::Transient& state = group.transient;
  std::erase_if(state.first_partition_counts,
                [&](const auto& topic) { return !group.state_partitions().initializing.contains(topic.first); });
  if (std::ranges::any_of(calls, succeeded)) state.skip_interval = true;
  auto failed = std::ranges::find_if_not(calls, succeeded);
  const proto::ErrorCode error = failed != calls.end() ? failed->result.error : status.error;
  if (error == proto::ErrorCode::kNone) {
    state.initialize_backoff_ms = 0;
    return;
  }
  const int32_t longest_ms = catalog().broker_config()->share_groups.initialize_retry_interval_ms;
  state.initialize_backoff_ms = next_backoff(state.initialize_backoff_ms, kFirstInitializeBackoffMs, longest_ms);
  state.initialize_after_ns = environment_.now_ns() + ns_of_ms(state.initialize_backoff_ms);
  state.may_lack_state = true;
  uint64_t suppressed = 0;
  if (status.error != proto::ErrorCode::kNotCoordinator && failure_log_.allow(environment_.now_ns(), suppressed)) {
    log_warn(
        "Partitions of share group {} stay unassigned because their state could not be initialized ({}). Check that "
        "__share_group_state is available; the coordinator retries ({} similar messages suppressed)",
        printable(group.id()), status.message.empty() ? proto::name(error) : status.message, suppressed);
  }
}

Status ShareGroups::check_administration(const Group* group) const {
  if (group != nullptr && !group->empty()) return {proto::ErrorCode::kNonEmptyGroup, "The group is not empty."};
  if (group != nullptr && changes_.contains(group->id()))
    return {proto::ErrorCode::kCoordinatorLoadInProgress, "Another change of the group's offsets is in progress."};
  return {.error = writer_.write_error()};
}

void ShareGroups::alter_offsets(std::string_view group_id, std::vector<PartitionCall> calls, ChangeCallback done) {
  const Group* group = find(group_id);
  if (group == nullptr && groups_.find(group_id) != nullptr) return done(group_not_found(group_id), {});
  if (Status status = check_administration(group); !status.ok() || calls.empty()) return done(status, {});
  size_t growth = group == nullptr ? sizeof(Group) + 2 * group_id.size() : 0;
  for (const PartitionCall& call : calls) {
    if (group == nullptr || !has_partition(group->state_partitions().initialized, call.topic_id, call.partition))
      growth += Group::kPartitionBytes;
  }
  if (!memory_.admits(growth, groups_.is_new(group_id))) return done(modern::out_of_group_memory(), {});
  // The new state epoch fences the partition leaders that still hold the previous state.
  begin_initialization(group_id, std::move(calls), true, true, std::move(done));
}

void ShareGroups::begin_initialization(std::string_view group_id, std::vector<PartitionCall> calls, bool raise_epoch,
                                       bool excludes_members, ChangeCallback done) {
  const Group* group = find(group_id);
  StatePartitions state = group != nullptr ? group->state_partitions() : StatePartitions{};
  std::map<Uuid, std::vector<int32_t>> added;
  for (const PartitionCall& call : calls) {
    if (!has_partition(state.initialized, call.topic_id, call.partition))
      added[call.topic_id].push_back(call.partition);
  }
  for (const auto& [id, partitions] : added) {
    add_partitions(state.initializing[id], catalog().find(id)->name, partitions);
    state.deleting.erase(id);
  }
  RecordBuffer records;
  int32_t epoch = Group::kInitialEpoch;
  if (group != nullptr) epoch = raise_epoch ? group->next_epoch() : group->epoch();
  if (raise_epoch) add_group_epoch(records, group_id, epoch, group != nullptr ? group->metadata_hash() : 0);
  if (raise_epoch && excludes_members) CommonRecords::add_target_epoch(records, group_id, epoch, 0);
  add_state_partitions(records, group_id, state);
  auto runner = std::make_unique<StateCalls>(channel_, share::StateOperation::kInitialize,
                                             std::vector{std::string(group_id)}, std::move(calls), epoch);
  begin_change(group_id, records, {std::move(runner), excludes_members, std::move(done)});
}

void ShareGroups::delete_state(std::string_view group_id, std::span<const Uuid> topic_ids, ChangeCallback done) {
  const Group* group = find(group_id);
  if (group == nullptr) return done(group_not_found(group_id), {});
  if (Status status = check_administration(group); !status.ok()) return done(status, {});
  StatePartitions state = group->state_partitions();
  const std::map<Uuid, std::string> names = state.topic_names();
  std::vector<PartitionCall> calls;
  bool changes = false;
  for (Uuid id : topic_ids) {
    auto name = names.find(id);
    if (name == names.end()) continue;
    changes = true;
    // The record lists no partitions for a topic whose earlier deletion has failed, so the catalog's are added.
    std::set<int32_t> partitions;
    for (const StateTopics* topics : {&state.initializing, &state.initialized}) {
      if (auto topic = topics->find(id); topic != topics->end())
        partitions.insert(topic->second.partitions.begin(), topic->second.partitions.end());
    }
    if (const TopicInfo* topic = catalog().find(id)) {
      for (const PartitionInfo& partition : topic->partitions) partitions.insert(partition.index);
    }
    for (int32_t partition : partitions) calls.push_back({.topic_id = id, .partition = partition});
    state.remove_topic(id);
    if (!partitions.empty()) state.deleting[id].name = name->second;
  }
  if (!changes) return done({}, {});
  RecordBuffer records;
  add_state_partitions(records, group_id, state);
  auto runner = std::make_unique<StateCalls>(channel_, share::StateOperation::kDelete,
                                             std::vector{std::string(group_id)}, std::move(calls));
  begin_change(group_id, records, {std::move(runner), true, std::move(done)});
}

void ShareGroups::begin_change(std::string_view group_id, const RecordBuffer& records, StateChange change) {
  if (!write(records)) return change.done(too_many_partitions(), {});
  changes_.emplace(group_id, std::move(change));
  writer_.after_pending(coordinator::continue_with([this, id = std::string(group_id)](proto::ErrorCode error) {
    auto found = changes_.find(id);
    if (found == changes_.end()) return;  // The coordinator has been unloaded.
    if (error != proto::ErrorCode::kNone) return end_change(id, error);
    found->second.calls->start([this, id] { end_change(id, proto::ErrorCode::kNone); });
  }));
}

void ShareGroups::end_change(const std::string& group_id, proto::ErrorCode error) {
  StateChange change = std::move(changes_.extract(group_id).mapped());
  if (error != proto::ErrorCode::kNone) return change.done({.error = error}, {});
  std::vector<PartitionCall>& calls = change.calls->calls();
  const bool deletes = change.calls->operation() == share::StateOperation::kDelete;
  for (PartitionCall& call : calls) {
    // The share coordinator itself deletes the state of a deleted topic.
    if (deletes && call.result.error == proto::ErrorCode::kUnknownTopicOrPartition &&
        catalog().find(call.topic_id) == nullptr)
      call.result = {};
    // State with a higher epoch is left over from a deleted group with this id. Using it is better than never
    // assigning the partition.
    if (!change.excludes_members && call.result.error == proto::ErrorCode::kFencedStateEpoch) call.result = {};
  }
  Group& group = *find(group_id);
  if (std::ranges::any_of(calls, succeeded)) {
    StatePartitions state = group.state_partitions();
    deletes ? store_deleted(state, calls) : store_initialized(state, calls);
    RecordBuffer records;
    add_state_partitions(records, group_id, state);
    if (!write(records)) return change.done(too_many_partitions(), {});
    group.transient.may_have_unassigned = true;
  }
  change.done({}, calls);
}

bool ShareGroups::is_unused(const Group& group) const {
  return group.empty() && group.state_partitions().empty() && !changes_.contains(group.id());
}

void ShareGroups::forget_deleted_topics(const Group& group, RecordBuffer& records) const {
  std::optional<StatePartitions> remaining;
  for (const auto& [id, name] : group.state_partitions().topic_names()) {
    if (catalog().find(id) != nullptr) continue;
    if (!remaining) remaining = group.state_partitions();
    remaining->remove_topic(id);
  }
  if (remaining) add_state_partitions(records, group.id(), *remaining);
}

}  // namespace pelton::broker::share_group
