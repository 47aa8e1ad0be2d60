#include "broker/core/metadata/snapshot.h"

namespace pelton::broker {

const PartitionInfo* TopicInfo::partition(int32_t index) const {
  if (index < 0 || static_cast<size_t>(index) >= partitions.size()) return nullptr;
  return &partitions[static_cast<size_t>(index)];
}

const TopicInfo* CatalogSnapshot::find(std::string_view name) const {
  const auto* found = by_name_.find(name);
  return found == nullptr ? nullptr : found->get();
}

const TopicInfo* CatalogSnapshot::find(Uuid id) const {
  const auto* found = by_id_.find(id);
  return found == nullptr ? nullptr : found->get();
}

const PartitionInfo* CatalogSnapshot::find_partition(std::string_view topic, int32_t index) const {
  const TopicInfo* info = find(topic);
  return info == nullptr ? nullptr : info->partition(index);
}

const ConfigTexts* CatalogSnapshot::find_config(ConfigResourceType type, std::string_view name) const {
  const auto* found = configs_.find(ConfigResource(type, name));
  return found == nullptr ? nullptr : found->get();
}

TopicChanges CatalogSnapshot::changes_since(const CatalogSnapshot* before) const {
  if (before == this) return {};
  if (before == nullptr || before != previous_) return compare(before);
  TopicChanges changes;
  for (const auto& topic : changed_) changes.changed.push_back(topic.get());
  for (const auto& topic : removed_) changes.removed.push_back(topic.get());
  return changes;
}

void CatalogSnapshot::derive_topics(const CatalogSnapshot* previous) {
  previous_ = previous;
  if (previous != nullptr) {
    by_name_ = previous->by_name_;
    by_id_ = previous->by_id_;
    partition_count_ = previous->partition_count_;
  }
  for (const auto& topic : removed_) {
    partition_count_ -= topic->partitions.size();
    by_name_.erase(topic->name);
    by_id_.erase(topic->id);
  }
  for (const auto& topic : changed_) {
    if (const TopicInfo* old = find(topic->id)) partition_count_ -= old->partitions.size();
    partition_count_ += topic->partitions.size();
    by_name_.set(topic->name, topic);
    by_id_.set(topic->id, topic);
  }
}

TopicChanges CatalogSnapshot::compare(const CatalogSnapshot* before) const {
  TopicChanges changes;
  for (const auto& [name, topic] : by_name_) {
    const TopicInfo* old = before == nullptr ? nullptr : before->find(topic->id);
    if (old != topic.get()) changes.changed.push_back(topic.get());
  }
  if (before == nullptr) return changes;
  for (const auto& [name, topic] : before->by_name_)
    if (find(topic->id) == nullptr) changes.removed.push_back(topic.get());
  return changes;
}

}  // namespace pelton::broker
