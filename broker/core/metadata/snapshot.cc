#include <utility>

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

void CatalogSnapshot::start_from(const CatalogSnapshot* previous) {
  previous_ = previous;
  if (previous == nullptr) return;
  by_name_ = previous->by_name_;
  by_id_ = previous->by_id_;
  partition_count_ = previous->partition_count_;
}

const TopicInfo* CatalogSnapshot::begin_change(Uuid id) {
  const TopicInfo* old = find(id);
  if (previous_ != nullptr && previous_->find(id) != old) previous_ = nullptr;
  if (old != nullptr) partition_count_ -= old->partitions.size();
  return old;
}

void CatalogSnapshot::set_topic(std::shared_ptr<const TopicInfo> topic) {
  begin_change(topic->id);
  partition_count_ += topic->partitions.size();
  by_name_.set(topic->name, topic);
  by_id_.set(topic->id, topic);
  changed_.push_back(std::move(topic));
}

void CatalogSnapshot::remove_topic(Uuid id) {
  const TopicInfo* old = begin_change(id);
  if (old == nullptr) return;
  removed_.push_back(*by_id_.find(id));
  by_name_.erase(old->name);
  by_id_.erase(id);
}

// Both maps are sorted by name, and share every topic that has not changed.
TopicChanges CatalogSnapshot::compare(const CatalogSnapshot* before) const {
  TopicChanges changes;
  const TopicsByName::Iterator end;
  TopicsByName::Iterator old = before != nullptr ? before->by_name_.begin() : end;
  for (TopicsByName::Iterator now = by_name_.begin(); now != end || old != end;) {
    if (now != end && old != end && now->second == old->second) {
      ++now;
      ++old;
      continue;
    }
    const int order = now == end ? 1 : (old == end ? -1 : now->first.compare(old->first));
    if (order >= 0 && (order > 0 || now->second->id != old->second->id)) changes.removed.push_back(old->second.get());
    if (order >= 0) ++old;
    if (order <= 0) changes.changed.push_back(now++->second.get());
  }
  return changes;
}

}  // namespace pelton::broker
