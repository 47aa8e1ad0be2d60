#include "broker/monitoring/status/group_reading.h"

#include <algorithm>

#include "broker/monitoring/status/partition_state.h"

namespace pelton::broker::status {

bool search_group(BrokerShard& here, Slice& slice, CoordinatorWalk& walk, NameKey& key) {
  return walk.advance(here, slice, [&](const group::GroupCoordinator& coordinator) {
    return key.search_step([&](std::string_view after) -> std::optional<std::string_view> {
      const group::Group* found = coordinator.next_group(after);
      if (!found) return std::nullopt;
      slice.spend_on_text(found->id().size());
      return found->id();
    });
  });
}

// A committed offset is any number that a client chose, so the difference is guarded against overflow.
std::optional<int64_t> OffsetList::Entry::lag() const {
  if (!high_watermark) return std::nullopt;
  return *high_watermark - std::clamp<int64_t>(committed, 0, std::max<int64_t>(*high_watermark, 0));
}

bool OffsetList::copy(const group::TopicOffsets* offsets, const CatalogSnapshot& catalog, size_t owner,
                      size_t max_entries, OffsetPosition& position, Slice& slice) {
  if (offsets == nullptr) return true;
  for (auto topic = offsets->lower_bound(position.topic); topic != offsets->end(); ++topic) {
    if (topic->first != position.topic) position = {.topic = topic->first};
    const TopicInfo* info = catalog.find(topic->first);
    slice.spend(2);
    for (auto each = topic->second.lower_bound(position.partition); each != topic->second.end(); ++each) {
      position.partition = each->first;
      if (entries_.size() >= max_entries) return true;
      if (!slice.has_room()) return false;
      slice.spend(1);
      const PartitionInfo* partition = info != nullptr ? info->partition(each->first) : nullptr;
      if (partition == nullptr) continue;
      entries_.push_back({owner, info, partition, each->second.offset, each->second.commit_timestamp, std::nullopt});
    }
  }
  return true;
}

bool OffsetList::read_high_watermarks(BrokerShard& here, Slice& slice) {
  for (; next_ < entries_.size(); ++next_) {
    if (!slice.has_room()) return false;
    slice.spend(1);
    Entry& entry = entries_[next_];
    if (entry.partition->shard != here.shard.id()) continue;
    Partition* partition = here.partitions->find(entry.topic->id, entry.partition->index);
    if (partition == nullptr || !has_current_offsets(here, *partition)) continue;
    const PartitionState state = PartitionState::of(partition);
    if (state.extent) entry.high_watermark = state.extent->high_watermark;
  }
  next_ = 0;
  return true;
}

}  // namespace pelton::broker::status
