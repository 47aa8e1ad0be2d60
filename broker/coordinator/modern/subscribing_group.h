// The base of the groups whose members subscribe to topics and receive partitions: consumer and share groups.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"
#include "broker/coordinator/modern/group.h"

namespace pelton::broker::modern {

// It counts the users of each name. A count is never zero.
using NameCounts = std::map<std::string, size_t, std::less<>>;

// The part of the metadata that the assignor needs. The members of a group that subscribe alike share one object.
struct Subscription {
  std::vector<std::string> topic_names;
  std::string regex;

  friend auto operator<=>(const Subscription&, const Subscription&) = default;
};
using SharedSubscription = std::shared_ptr<const Subscription>;

// Returns the approximate memory that the names take.
inline size_t memory_bytes(const std::vector<std::string>& names) {
  size_t bytes = 0;
  for (const std::string& name : names) bytes += sizeof(std::string) + name.size();
  return bytes;
}

// Returns sorted copies without duplicates.
inline std::vector<std::string> sorted_names(std::span<const std::string_view> names) {
  std::vector<std::string_view> views(names.begin(), names.end());
  if (!std::ranges::is_sorted(views)) std::ranges::sort(views);
  return {views.begin(), std::ranges::unique(views).begin()};
}

// Calls change(name, true) for each name that only `after` has, and change(name, false) for each that only `before`
// has. Both lists are sorted.
template <class Change>
void for_each_difference(std::span<const std::string> before, std::span<const std::string> after, Change change) {
  auto old = before.begin();
  for (const std::string& name : after) {
    for (; old != before.end() && *old < name; ++old) change(*old, false);
    if (old != before.end() && *old == name) {
      ++old;
    } else {
      change(name, true);
    }
  }
  for (; old != before.end(); ++old) change(*old, false);
}

inline size_t assignment_bytes(const assignor::Assignment& assignment) {
  size_t bytes = 0;
  for (const auto& topic : assignment) bytes += sizeof(topic) + topic.partitions.size() * sizeof(int32_t);
  return bytes;
}

template <class Traits>
class SubscribingGroup : public ModernGroup<Traits> {
 public:
  using Member = typename Traits::Member;
  using ModernGroup<Traits>::ModernGroup;

  // The approximate memory of one subscribed topic in the indexes, without its name.
  static constexpr size_t kTopicBytes = 4 * kNodeBytes;

  // It counts the distinct subscriptions and the resolved regular expressions that contain each topic.
  const NameCounts& subscribed_topics() const { return topics_; }
  bool subscribed_to(std::string_view topic) const override { return topics_.contains(topic); }

  // Returns the number of members that have this subscription.
  size_t subscriber_count(const SharedSubscription& subscription) const {
    auto found = subscriptions_.find(subscription);
    return found == subscriptions_.end() ? 0 : found->second;
  }

  group::MemberView view_member(std::string_view member_id) const override {
    const Member& member = *this->find(member_id);
    group::MemberView view{.client_id = member.metadata.client_id, .client_host = member.metadata.client_host};
    if constexpr (Traits::kExclusive) view.instance_id = member.metadata.instance_id;
    view.assignment.emplace().reserve(member.current.assigned.size());
    for (const auto& topic : member.current.assigned) view.assignment->push_back({topic.topic_id, topic.partitions});
    return view;
  }

  void before_erase() override {
    for (const auto& [topic, count] : topics_) this->listener_.topic_use_changed(this->self(), topic, false);
  }

 protected:
  void count_topic(const std::string& topic, bool add) {
    if (!adjust_count(topics_, topic, add)) return;
    size_t bytes = kTopicBytes + 2 * topic.size();
    this->add_bytes(add ? bytes : 0, add ? 0 : bytes);
    this->listener_.topic_use_changed(this->self(), topic, add);
  }

 private:
  struct SubscriptionOrder {
    bool operator()(const SharedSubscription& left, const SharedSubscription& right) const { return *left < *right; }
  };

  void metadata_changed(Member& member) override {
    auto entry =
        subscriptions_.try_emplace(std::make_shared<const Subscription>(member.metadata.subscription()), 0).first;
    if (++entry->second == 1) count_subscription(*entry->first, true);
    // The old subscription is released last, so that a topic in both stays subscribed.
    if (SharedSubscription before = std::exchange(member.subscription, entry->first)) release(before);
  }
  void before_remove(Member& member) override { release(member.subscription); }
  size_t bytes_of(const assignor::Assignment& target) const override { return assignment_bytes(target); }

  void release(const SharedSubscription& subscription) {
    if (adjust_count(subscriptions_, subscription, false)) count_subscription(*subscription, false);
  }

  void count_subscription(const Subscription& subscription, bool add) {
    for (const std::string& topic : subscription.topic_names) count_topic(topic, add);
    size_t bytes = 3 * kNodeBytes + 2 * subscription.regex.size() + memory_bytes(subscription.topic_names);
    this->add_bytes(add ? bytes : 0, add ? 0 : bytes);
  }

  std::map<SharedSubscription, size_t, SubscriptionOrder> subscriptions_;  // It counts the members of each.
  NameCounts topics_;
};

}  // namespace pelton::broker::modern
