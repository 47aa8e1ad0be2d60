#include "broker/coordinator/consumer/target_computation.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

namespace pelton::broker::consumer_group {
namespace {

// The sum of the members and of the partitions of each distinct subscription, up to which the shard computes a target.
constexpr size_t kMaxInlineAssignmentSize = 2000;

}  // namespace

TargetComputation::TargetComputation(const Group& group, std::shared_ptr<const CatalogSnapshot> catalog,
                                     assignor::Kind kind)
    : TargetJob(group), catalog_(std::move(catalog)), kind_(kind), regexes_(group.resolved_regexes()) {
  std::unordered_map<const Subscription*, uint32_t> indexes;
  input_.members.reserve(group.members().size());
  for (const auto& [id, member] : group.members()) {
    auto [index, is_new] = indexes.try_emplace(member->subscription.get(), static_cast<uint32_t>(indexes.size()));
    if (is_new) subscriptions_.push_back(member->subscription);
    input_.members.push_back({member->id, member->metadata.instance_id, index->second, group.target_of(id)});
  }
}

template <class Visit>
bool TargetComputation::visit_topics(const Subscription& subscription, Visit visit) const {
  auto visit_name = [&](const std::string& name) {
    const TopicInfo* topic = catalog_->find(name);
    return topic == nullptr || visit(*topic);
  };
  if (!std::ranges::all_of(subscription.topic_names, visit_name)) return false;
  auto resolved = regexes_.find(subscription.regex);
  return resolved == regexes_.end() || std::ranges::all_of(resolved->second.topics, visit_name);
}

bool TargetComputation::is_large() const {
  size_t size = input_.members.size();
  for (const SharedSubscription& subscription : subscriptions_) size += subscription->topic_names.size();
  auto add = [&](const TopicInfo& topic) {
    size += topic.partitions.size();
    return size <= kMaxInlineAssignmentSize;
  };
  return size > kMaxInlineAssignmentSize ||
         !std::ranges::all_of(subscriptions_, [&](const auto& one) { return visit_topics(*one, add); });
}

void TargetComputation::run() {
  std::map<Uuid, uint32_t> indexes;
  for (const SharedSubscription& subscription : subscriptions_) {
    visit_topics(*subscription, [&](const TopicInfo& topic) {
      indexes.try_emplace(topic.id, 0);
      return true;
    });
  }
  for (auto& [id, index] : indexes) {
    index = static_cast<uint32_t>(input_.topics.size());
    input_.topics.push_back({id, static_cast<int32_t>(catalog_->find(id)->partitions.size())});
  }
  // Different names and expressions can select the same topics. The assignor is faster if it sees one subscription.
  std::map<std::vector<uint32_t>, uint32_t> distinct;
  std::vector<uint32_t> renumbered;
  for (const SharedSubscription& subscription : subscriptions_) {
    std::vector<uint32_t> topics;
    visit_topics(*subscription, [&](const TopicInfo& topic) {
      topics.push_back(indexes[topic.id]);
      return true;
    });
    std::ranges::sort(topics);
    topics.erase(std::ranges::unique(topics).begin(), topics.end());
    auto [entry, is_new] = distinct.try_emplace(topics, static_cast<uint32_t>(distinct.size()));
    if (is_new) input_.subscriptions.push_back(std::move(topics));
    renumbered.push_back(entry->second);
  }
  for (assignor::Member& member : input_.members) member.subscription = renumbered[member.subscription];
  targets = assignor::assign(kind_, input_);
  input_.members.clear();
}

}  // namespace pelton::broker::consumer_group
