#include "broker/coordinator/group/offset_store.h"

#include <utility>

namespace pelton::broker::group {
namespace {

template <class Map>
auto* child(Map& map, std::string_view key) {
  auto found = map.find(key);
  return found == map.end() ? nullptr : &found->second;
}

size_t bytes_of_name(std::string_view name) {
  return kNodeBytes + sizeof(std::string) + sizeof(PartitionOffsets) + name.size();
}

}  // namespace

bool free_offsets(GroupOffsets& offsets, WorkStep& step) {
  for (; !offsets.empty(); offsets.erase(offsets.begin())) {
    for (TopicOffsets& topics = offsets.begin()->second; !topics.empty(); topics.erase(topics.begin())) {
      PartitionOffsets& partitions = topics.begin()->second;
      for (; !partitions.empty(); partitions.erase(partitions.begin())) {
        if (step.must_yield()) return false;
      }
    }
  }
  return true;
}

OffsetStore::~OffsetStore() {
  release();
  while (!pending_.empty()) end_transaction(pending_.begin()->first, false);
}

GroupOffsets OffsetStore::release() {
  for (auto& group : offsets_) recharge(group, 0);
  return std::exchange(offsets_, {});
}

void OffsetStore::recharge(GroupOffsets::value_type& group, size_t bytes) {
  memory_.change(group.first, std::exchange(group.second.bytes, bytes), bytes);
}

size_t OffsetStore::bytes_of(const CommittedOffset& offset) {
  return kNodeBytes + sizeof(CommittedOffset) + offset.metadata.size();
}

void OffsetStore::add_topic_use(std::string_view topic) {
  if (topic_uses_[std::string(topic)]++ == 0) add_index_bytes(bytes_of_name(topic));
}

void OffsetStore::remove_topic_use(std::string_view topic) {
  auto uses = topic_uses_.find(topic);
  if (--uses->second > 0) return;
  take_off_index_bytes(bytes_of_name(topic));
  topic_uses_.erase(uses);
}

void OffsetStore::put_into(GroupOffsets& offsets, std::string_view group, std::string_view topic,
                           int32_t partition, CommittedOffset offset) {
  size_t bytes = bytes_of(offset);
  auto in_group = offsets.find(group);
  if (in_group == offsets.end()) {
    in_group = offsets.emplace(std::string(group), TopicOffsets()).first;
    bytes += bytes_of_name(group);
  }
  auto in_topic = in_group->second.find(topic);
  if (in_topic == in_group->second.end()) {
    in_topic = in_group->second.emplace(std::string(topic), PartitionOffsets()).first;
    bytes += bytes_of_name(topic);
    add_topic_use(topic);
  }
  auto [at, is_new] = in_topic->second.try_emplace(partition);
  recharge(*in_group, in_group->second.bytes + bytes - (is_new ? 0 : bytes_of(at->second)));
  at->second = std::move(offset);
}

void OffsetStore::erase_from(GroupOffsets& offsets, std::string_view group, std::string_view topic,
                             int32_t partition) {
  auto in_group = offsets.find(group);
  if (in_group == offsets.end()) return;
  auto in_topic = in_group->second.find(topic);
  if (in_topic == in_group->second.end()) return;
  auto at = in_topic->second.find(partition);
  if (at == in_topic->second.end()) return;
  size_t bytes = bytes_of(at->second);
  in_topic->second.erase(at);
  if (in_topic->second.empty()) {
    bytes += bytes_of_name(in_topic->first);
    remove_topic_use(in_topic->first);
    in_group->second.erase(in_topic);
  }
  const bool was_last = in_group->second.empty();
  recharge(*in_group, was_last ? 0 : in_group->second.bytes - bytes);
  if (was_last) offsets.erase(in_group);
}

void OffsetStore::put(std::string_view group, std::string_view topic, int32_t partition,
                      CommittedOffset offset) {
  put_into(offsets_, group, topic, partition, std::move(offset));
}

void OffsetStore::put_pending(int64_t producer_id, std::string_view group, std::string_view topic,
                              int32_t partition, CommittedOffset offset) {
  GroupOffsets& pending = pending_[producer_id];
  put_into(pending, group, topic, partition, std::move(offset));
  const auto& [stored_group, topics] = *pending.find(group);
  if (pending_index_.insert({stored_group, topics.find(topic)->first, partition, producer_id}).second)
    add_index_bytes(kPendingKeyBytes);
}

void OffsetStore::remove(std::string_view group, std::string_view topic, int32_t partition) {
  erase_from(offsets_, group, topic, partition);
  for (auto at = first_pending(group, topic, partition); at != pending_index_.end();
       at = first_pending(group, topic, partition)) {
    auto pending = pending_.find(at->producer_id);
    pending_index_.erase(at);
    take_off_index_bytes(kPendingKeyBytes);
    erase_from(pending->second, group, topic, partition);
    if (pending->second.empty()) pending_.erase(pending);
  }
}

void OffsetStore::end_transaction(int64_t producer_id, bool committed) {
  auto found = pending_.find(producer_id);
  if (found == pending_.end()) return;
  GroupOffsets ended = std::move(found->second);
  pending_.erase(found);
  for (auto& of_group : ended) {
    auto& [group, topics] = of_group;
    for (auto& [topic, partitions] : topics) {
      remove_topic_use(topic);
      for (auto& [partition, offset] : partitions) {
        take_off_index_bytes(kPendingKeyBytes);
        pending_index_.erase({group, topic, partition, producer_id});
        if (!committed) continue;
        // A plain commit made after the transactional one wins.
        const CommittedOffset* present = find(group, topic, partition);
        if (present != nullptr && present->record_offset >= offset.record_offset) continue;
        put(group, topic, partition, std::move(offset));
      }
    }
    recharge(of_group, 0);
  }
}

const CommittedOffset* OffsetStore::find(std::string_view group, std::string_view topic,
                                         int32_t partition) const {
  const TopicOffsets* topics = find(group);
  const PartitionOffsets* partitions = topics != nullptr ? child(*topics, topic) : nullptr;
  if (partitions == nullptr) return nullptr;
  auto found = partitions->find(partition);
  return found == partitions->end() ? nullptr : &found->second;
}

const TopicOffsets* OffsetStore::find(std::string_view group) const {
  return child(offsets_, group);
}

std::set<OffsetStore::PendingKey>::const_iterator OffsetStore::first_pending(std::string_view group,
                                                                             std::string_view topic,
                                                                             int32_t partition) const {
  auto at = pending_index_.lower_bound({.group = group, .topic = topic, .partition = partition});
  bool found = at != pending_index_.end() && at->partition == partition && at->topic == topic && at->group == group;
  return found ? at : pending_index_.end();
}

bool OffsetStore::has_pending(std::string_view group, std::string_view topic,
                              int32_t partition) const {
  return first_pending(group, topic, partition) != pending_index_.end();
}

bool OffsetStore::has_pending(std::string_view group) const {
  auto at = pending_index_.lower_bound({.group = group});
  return at != pending_index_.end() && at->group == group;
}

std::set<int64_t> OffsetStore::producers_of(std::string_view group) const {
  std::set<int64_t> producers;
  for (auto at = pending_index_.lower_bound({.group = group}); at != pending_index_.end() && at->group == group; ++at)
    producers.insert(at->producer_id);
  return producers;
}

}  // namespace pelton::broker::group
