#include "broker/core/metadata/change_walk.h"

#include <cstddef>
#include <memory>
#include <utility>

namespace pelton::broker {

void ChangeWalk::follow(std::shared_ptr<const CatalogSnapshot> newest) {
  newest_ = std::move(newest);
  if (walking_ || after_ == newest_) return;
  walking_ = true;
  begin_walk();
  run();
}

void ChangeWalk::skip_to(std::shared_ptr<const CatalogSnapshot> catalog) {
  rest_.cancel();
  walking_ = false;
  topics_.clear();
  before_.reset();
  after_ = newest_ = std::move(catalog);
}

void ChangeWalk::run() {
  WorkStep step(budget_);
  while (true) {
    if (!continue_walk(step)) return budget_.defer(rest_);
    if (after_ == newest_) break;
    begin_walk();
  }
  walking_ = false;
  topics_.clear();
  before_.reset();
}

void ChangeWalk::begin_walk() {
  before_ = std::exchange(after_, newest_);
  TopicChanges changes = after_->changes_since(before_.get());
  removed_ = changes.removed.size();
  topics_ = std::move(changes.removed);
  topics_.insert(topics_.end(), changes.changed.begin(), changes.changed.end());
  topic_ = partition_ = 0;
}

bool ChangeWalk::continue_walk(WorkStep& step) {
  for (; topic_ < topics_.size(); ++topic_, partition_ = 0) {
    const TopicInfo& topic = *topics_[topic_];
    const TopicInfo* old = topic_ < removed_ ? nullptr : comparable(topic);
    for (; partition_ < topic.partitions.size(); ++partition_) {
      if (step.must_yield()) return false;
      const PartitionInfo& partition = topic.partitions[partition_];
      const PartitionInfo* earlier = old != nullptr ? old->partition(partition.index) : nullptr;
      if (earlier == nullptr || earlier->partition_epoch != partition.partition_epoch) visit_(topic, partition);
    }
  }
  return true;
}

const TopicInfo* ChangeWalk::comparable(const TopicInfo& topic) const {
  if (scope_ == Scope::kTopics || before_ == nullptr || before_->broker_config() != after_->broker_config()) {
    return nullptr;
  }
  const TopicInfo* old = before_->find(topic.id);
  return old != nullptr && old->config == topic.config ? old : nullptr;
}

}  // namespace pelton::broker
