#include "broker/monitoring/status/group_reading.h"

#include <algorithm>
#include <vector>

#include "broker/coordinator/share_group/group.h"
#include "broker/coordinator/share_state/share_state_shard.h"
#include "broker/coordinator/share_state/state_key.h"
#include "broker/monitoring/status/partition_state.h"

namespace pelton::broker::status {
namespace {

const share_group::StateTopics& share_topics_of(const group::Group& found) {
  return static_cast<const share_group::Group&>(found).state_partitions().initialized;
}

}  // namespace

bool search_group(BrokerShard& here, WorkStep& step, CoordinatorWalk& walk, NameKey& key) {
  return walk.advance(here, step, [&](const group::GroupCoordinator& coordinator) {
    return key.search_step([&](std::string_view after) -> std::optional<std::string_view> {
      const group::Group* found = coordinator.next_group(after);
      if (!found) return std::nullopt;
      step.add_cost(text_cost(found->id().size()));
      return found->id();
    });
  });
}

size_t count_offsets(const group::GroupCoordinator& coordinator, const group::Group& found, size_t enough,
                     WorkStep& step) {
  const auto count = [&](const auto& topics, const auto& size_of) {
    size_t total = 0;
    for (auto topic = topics.begin(); topic != topics.end() && total < enough; ++topic) {
      total += size_of(topic->second);
      step.add_cost(1);
    }
    return total;
  };
  if (found.type() == group::GroupType::kShare) {
    return count(share_topics_of(found), [](const auto& topic) { return topic.partitions.size(); });
  }
  const group::TopicOffsets* topics = coordinator.offsets().find(found.id());
  return topics == nullptr ? 0 : count(*topics, [](const auto& partitions) { return partitions.size(); });
}

std::optional<int64_t> OffsetList::Entry::lag() const {
  if (readable && progress) return readable->limit_lag(progress->lag(readable->end));
  if (!readable || !committed) return std::nullopt;
  return readable->lag_of(*committed);
}

bool OffsetList::copy(const group::GroupCoordinator& coordinator, const group::Group& found,
                      const CatalogSnapshot& catalog, size_t owner, size_t max_entries, OffsetPosition& position,
                      WorkStep& step) {
  return found.type() == group::GroupType::kShare
             ? copy_share_partitions(found, catalog, owner, max_entries, position, step)
             : copy_committed(coordinator.offsets().find(found.id()), catalog, owner, max_entries, position, step);
}

bool OffsetList::copy_committed(const group::TopicOffsets* offsets, const CatalogSnapshot& catalog, size_t owner,
                                size_t max_entries, OffsetPosition& position, WorkStep& step) {
  if (offsets == nullptr) return true;
  for (auto topic = offsets->lower_bound(position.topic); topic != offsets->end(); ++topic) {
    if (topic->first != position.topic) position = {.topic = topic->first};
    const TopicInfo* info = catalog.find(topic->first);
    step.add_cost(2);
    for (auto each = topic->second.lower_bound(position.partition); each != topic->second.end(); ++each) {
      position.partition = each->first;
      if (entries_.size() >= max_entries) return true;
      if (step.must_yield()) return false;
      const PartitionInfo* partition = info != nullptr ? info->partition(each->first) : nullptr;
      if (partition == nullptr) continue;
      entries_.push_back({.owner = owner,
                          .topic = info,
                          .partition = partition,
                          .committed = each->second.offset,
                          .commit_time_ms = each->second.commit_timestamp});
    }
  }
  return true;
}

bool OffsetList::copy_share_partitions(const group::Group& found, const CatalogSnapshot& catalog, size_t owner,
                                       size_t max_entries, OffsetPosition& position, WorkStep& step) {
  const share_group::StateTopics& topics = share_topics_of(found);
  auto unsorted = position.last_share_topic ? topics.upper_bound(*position.last_share_topic) : topics.begin();
  for (; unsorted != topics.end(); ++unsorted) {
    if (step.must_yield(2)) return false;
    position.last_share_topic = unsorted->first;
    if (const TopicInfo* info = catalog.find(unsorted->first)) position.share_topics.emplace(info->name, info);
  }
  share::ShareKey& key = share_keys_[owner];
  key.group_id = found.id();
  for (auto topic = position.share_topics.lower_bound(position.topic); topic != position.share_topics.end(); ++topic) {
    if (topic->first != position.topic) position.partition = INT32_MIN;
    position.topic = topic->first;
    const TopicInfo* info = topic->second;
    const auto listed = topics.find(info->id);
    step.add_cost(2);
    if (listed == topics.end()) continue;
    const std::vector<int32_t>& partitions = listed->second.partitions;
    for (auto each = std::ranges::lower_bound(partitions, position.partition); each != partitions.end(); ++each) {
      position.partition = *each;
      if (entries_.size() >= max_entries) return true;
      if (step.must_yield()) return false;
      step.add_cost(text_cost(2 * key.group_id.size()));
      const PartitionInfo* partition = info->partition(*each);
      if (partition == nullptr) continue;
      key.topic_id = info->id;
      key.partition = *each;
      entries_.push_back({.owner = owner,
                          .topic = info,
                          .partition = partition,
                          .share_coordinator = share_state::place_of(catalog, key)});
    }
  }
  return true;
}

void OffsetList::read_progress(BrokerShard& here, Entry& entry, WorkStep& step) {
  const auto listed = here.services->share_states.list_from(entry.share_coordinator->partition);
  if (listed.index != entry.share_coordinator->partition || listed.coordinator == nullptr) return;
  share::ShareKey& key = share_keys_.at(entry.owner);
  key.topic_id = entry.topic->id;
  key.partition = entry.partition->index;
  step.add_cost(text_cost(4 * key.group_id.size()));
  const share_state::StoredState* stored = listed.coordinator->table().find(key);
  if (stored == nullptr) return;
  const share::ShareProgress progress{stored->start_offset, stored->delivery_complete_count};
  if (progress.known()) entry.progress = progress;
}

bool OffsetList::read_partitions(BrokerShard& here, WorkStep& step) {
  for (; next_ < entries_.size(); ++next_) {
    if (step.must_yield()) return false;
    Entry& entry = entries_[next_];
    if (entry.share_coordinator && entry.share_coordinator->shard == here.shard.id()) read_progress(here, entry, step);
    if (entry.partition->shard != here.shard.id()) continue;
    Partition* partition = here.partitions->find(entry.topic->id, entry.partition->index);
    if (partition == nullptr || !has_current_offsets(here, *partition)) continue;
    const PartitionState state = PartitionState::of(partition);
    if (state.extent) entry.readable = ReadableRange{state.extent->log_start, state.extent->high_watermark};
  }
  next_ = 0;
  return true;
}

}  // namespace pelton::broker::status
