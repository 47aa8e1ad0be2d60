// The cooperative-sticky assignor (KIP-429). Members keep their partitions unless another subscriber has at least two
// partitions fewer. Members and topics are identified by their indexes.
#include <algorithm>
#include <cstdint>
#include <iterator>
#include <set>
#include <utility>

#include "client/group/assignors.h"

namespace pelton::client::detail {
namespace {

class StickyPlan {
 public:
  StickyPlan(const std::vector<AssignableTopic>& topics, std::vector<Assignee>& members)
      : topics_(topics), members_(members), loads_(members.size()), movable_(members.size()) {}

  void assign() {
    for (const AssignableTopic& topic : topics_) claims_.emplace_back(topic.partitions);
    for (size_t member = 0; member < members_.size(); ++member) add_claims(member);
    for_each_kept([this](size_t member, size_t, size_t) { ++loads_[member]; });
    for (size_t topic = 0; topic < topics_.size(); ++topic) place_free_partitions(topic);
    // Moving a partition without an owner costs nothing, so that is tried first.
    while (balance()) {
    }
    for_each_kept([this](size_t member, size_t topic, size_t index) { movable_[member].emplace(topic, index); });
    while (balance()) {
    }

    for (size_t member = 0; member < members_.size(); ++member) {
      for (auto [topic, index] : movable_[member]) {
        size_t owner = claims_[topic][index].owner;
        if (owner != kUnowned && owner != member) continue;
        members_[member].assigned[topics_[topic].name].push_back(static_cast<int32_t>(index));
      }
    }
  }

 private:
  static constexpr size_t kUnowned = SIZE_MAX;
  static constexpr size_t kDisputed = SIZE_MAX - 1;  // All claimants must revoke the partition.

  struct Claim {
    size_t owner = kUnowned;
    int32_t generation = -1;
  };
  using MembersByLoad = std::set<std::pair<size_t, size_t>>;
  using TopicsAndIndexes = std::set<std::pair<size_t, size_t>>;

  [[nodiscard]] bool subscribes(size_t member, size_t topic) const {
    return std::ranges::binary_search(topics_[topic].subscribers, member);
  }

  // The claim from the latest generation wins.
  void add_claims(size_t member) {
    const MemberSubscription& subscription = members_[member].subscription;
    for (const auto& [name, indexes] : subscription.owned) {
      auto topic = std::ranges::lower_bound(topics_, name, {}, &AssignableTopic::name);
      if (topic == topics_.end() || topic->name != name) continue;
      for (int32_t index : indexes) {
        if (index < 0 || std::cmp_greater_equal(index, topic->partitions)) continue;
        Claim& claim = claims_[static_cast<size_t>(topic - topics_.begin())][static_cast<size_t>(index)];
        if (claim.owner == kUnowned || subscription.generation > claim.generation) {
          claim = {member, subscription.generation};
        } else if (claim.owner != member && subscription.generation == claim.generation) {
          claim.owner = kDisputed;
        }
      }
    }
  }

  template <class Visit>
  void for_each_kept(const Visit& visit) {
    for (size_t topic = 0; topic < topics_.size(); ++topic) {
      for (size_t index = 0; index < topics_[topic].partitions; ++index) {
        size_t owner = claims_[topic][index].owner;
        if (subscribes(owner, topic)) visit(owner, topic, index);
      }
    }
  }

  void place_free_partitions(size_t topic) {
    MembersByLoad order;
    for (size_t member : topics_[topic].subscribers) order.emplace(loads_[member], member);
    for (size_t index = 0; index < topics_[topic].partitions; ++index) {
      if (subscribes(claims_[topic][index].owner, topic)) continue;
      size_t member = order.begin()->second;
      movable_[member].emplace(topic, index);
      set_load(order, member, loads_[member] + 1);
    }
  }

  void set_load(MembersByLoad& order, size_t member, size_t load) {
    order.erase({loads_[member], member});
    loads_[member] = load;
    order.emplace(load, member);
  }

  // Returns whether a partition has moved. Every move lowers the sum of the squared loads, so the moves end.
  bool balance() {
    MembersByLoad order;
    for (size_t member = 0; member < members_.size(); ++member) order.emplace(loads_[member], member);
    bool moved = false;
    while (!order.empty()) {
      auto busiest = std::prev(order.end());
      if (move_one_from(busiest->second, order)) {
        moved = true;
      } else {
        order.erase(busiest);
      }
    }
    return moved;
  }

  bool move_one_from(size_t donor, MembersByLoad& order) {
    TopicsAndIndexes& partitions = movable_[donor];
    for (auto [load, receiver] : order) {
      if (load + 2 > loads_[donor]) break;
      auto at = partitions.begin();
      while (at != partitions.end() && !subscribes(receiver, at->first))
        at = partitions.lower_bound({at->first + 1, 0});
      if (at == partitions.end()) continue;
      movable_[receiver].insert(partitions.extract(at));
      set_load(order, donor, loads_[donor] - 1);
      set_load(order, receiver, load + 1);
      return true;
    }
    return false;
  }

  const std::vector<AssignableTopic>& topics_;  // They are sorted by name.
  std::vector<Assignee>& members_;
  std::vector<std::vector<Claim>> claims_;  // It has an entry for each partition of each topic.
  std::vector<size_t> loads_;
  std::vector<TopicsAndIndexes> movable_;
};

}  // namespace

void assign_cooperative_sticky(const std::vector<AssignableTopic>& topics, std::vector<Assignee>& members) {
  StickyPlan(topics, members).assign();
}

}  // namespace pelton::client::detail
