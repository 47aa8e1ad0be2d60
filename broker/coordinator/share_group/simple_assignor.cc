#include "broker/coordinator/share_group/simple_assignor.h"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <utility>

namespace pelton::broker::share_group {
namespace {

// A slot numbers a partition among all assignable partitions, in the order of the input.
using Slot = uint32_t;

struct Pool {
  std::vector<uint32_t> members;
  std::vector<Slot> slots;
  std::vector<std::pair<uint32_t, Slot>> previous;  // It pairs each member with its previous partitions in this pool.
};

class SimpleAssignor {
 public:
  explicit SimpleAssignor(const AssignorInput& input)
      : input_(input), slots_(input.members.size()), loads_(input.members.size()) {
    starts_.push_back(0);
    for (const auto& topic : input.assignable)
      starts_.push_back(starts_.back() + static_cast<Slot>(topic.partitions.size()));
    sharers_.resize(starts_.back());
  }

  std::vector<assignor::SharedAssignment> run() {
    form_pools();
    for (uint32_t member = 0; member < input_.members.size(); ++member) collect_previous(member);
    for (Pool& pool : pools_) {
      if (!pool.members.empty()) assign(pool);
    }
    std::vector<assignor::SharedAssignment> targets;
    targets.reserve(slots_.size());
    for (uint32_t member = 0; member < slots_.size(); ++member) targets.push_back(build_target(member));
    return targets;
  }

 private:
  void form_pools() {
    std::vector<std::vector<uint32_t>> members_with(input_.subscriptions.size());
    for (uint32_t member = 0; member < input_.members.size(); ++member)
      members_with[input_.members[member].subscription].push_back(member);
    std::vector<std::vector<uint32_t>> subscriptions_to(input_.assignable.size());
    for (uint32_t subscription = 0; subscription < members_with.size(); ++subscription) {
      for (uint32_t topic : input_.subscriptions[subscription]) subscriptions_to[topic].push_back(subscription);
    }
    std::map<std::vector<uint32_t>, size_t> indexes;
    for (size_t topic = 0; topic < subscriptions_to.size(); ++topic) {
      auto [entry, is_new] = indexes.try_emplace(std::move(subscriptions_to[topic]), pools_.size());
      if (is_new) {
        std::vector<uint32_t>& members = pools_.emplace_back().members;
        for (uint32_t subscription : entry->first)
          members.insert(members.end(), members_with[subscription].begin(), members_with[subscription].end());
      }
      pool_of_.push_back(entry->second);
      for (Slot slot = starts_[topic]; slot < starts_[topic + 1]; ++slot) pools_[entry->second].slots.push_back(slot);
    }
  }

  void collect_previous(uint32_t member) {
    const auto& [subscription, target] = input_.members[member];
    if (!target) return;
    for (const auto& [topic_id, partitions] : *target) {
      auto topic = std::ranges::lower_bound(input_.assignable, topic_id, {}, &assignor::TopicAssignment::topic_id);
      if (topic == input_.assignable.end() || topic->topic_id != topic_id) continue;
      auto index = static_cast<uint32_t>(topic - input_.assignable.begin());
      if (!std::ranges::binary_search(input_.subscriptions[subscription], index)) continue;
      for (int32_t partition : partitions) {
        auto found = std::ranges::lower_bound(topic->partitions, partition);
        if (found == topic->partitions.end() || *found != partition) continue;
        Slot slot = starts_[index] + static_cast<Slot>(found - topic->partitions.begin());
        pools_[pool_of_[index]].previous.emplace_back(member, slot);
      }
    }
  }

  // Every member gets `base` partitions, and `extra` members get one more.
  void assign(Pool& pool) {
    const size_t sharing = (pool.members.size() + pool.slots.size() - 1) / pool.slots.size();
    const size_t base = sharing * pool.slots.size() / pool.members.size();
    const size_t extra = sharing * pool.slots.size() % pool.members.size();
    for (uint32_t member : pool.members) loads_[member] = 0;

    std::vector<std::pair<uint32_t, Slot>> surplus;
    for (auto [member, slot] : pool.previous) {
      if (loads_[member] == base) {
        surplus.emplace_back(member, slot);
      } else if (sharers_[slot] < sharing) {
        give(member, slot);
      }
    }
    size_t kept_extra = 0;
    for (auto [member, slot] : surplus) {
      if (kept_extra == extra || loads_[member] > base || sharers_[slot] == sharing) continue;
      give(member, slot);
      ++kept_extra;
    }

    // The remaining extra partitions go to the members that have the fewest partitions from earlier pools.
    std::ranges::sort(pool.members, {},
                      [&](uint32_t member) { return std::pair(slots_[member].size() - loads_[member], member); });
    auto slot = pool.slots.begin();
    for (uint32_t member : pool.members) {
      while (loads_[member] < base) {
        while (sharers_[*slot] == sharing) ++slot;
        give(member, *slot);
      }
    }
    std::deque<uint32_t> candidates;
    for (uint32_t member : pool.members) {
      if (loads_[member] == base) candidates.push_back(member);
    }
    // If partitions are shared, `base` is 1, and more candidates remain than a partition has members. So some candidate
    // does not have the partition yet.
    for (; slot != pool.slots.end(); ++slot) {
      while (sharers_[*slot] < sharing) {
        const uint32_t member = candidates.front();
        candidates.pop_front();
        if (slots_[member].back() == *slot) {
          candidates.push_back(member);
        } else {
          give(member, *slot);
        }
      }
    }
  }

  void give(uint32_t member, Slot slot) {
    slots_[member].push_back(slot);
    ++loads_[member];
    ++sharers_[slot];
  }

  assignor::SharedAssignment build_target(uint32_t member) {
    if (slots_[member].empty()) return nullptr;
    std::ranges::sort(slots_[member]);
    assignor::Assignment target;
    for (Slot slot : slots_[member]) {
      auto start = std::ranges::upper_bound(starts_, slot) - 1;
      const assignor::TopicAssignment& topic = input_.assignable[static_cast<size_t>(start - starts_.begin())];
      if (target.empty() || target.back().topic_id != topic.topic_id) target.push_back({.topic_id = topic.topic_id});
      target.back().partitions.push_back(topic.partitions[slot - *start]);
    }
    const assignor::SharedAssignment& previous = input_.members[member].target;
    return previous && *previous == target ? previous : std::make_shared<const assignor::Assignment>(std::move(target));
  }

  const AssignorInput& input_;
  std::vector<Slot> starts_;  // It holds the first slot of each topic, and then the number of slots.
  std::vector<Pool> pools_;
  std::vector<size_t> pool_of_;           // The index is a topic.
  std::vector<std::vector<Slot>> slots_;  // It holds the new target of each member.
  std::vector<size_t> loads_;             // It counts each member's partitions in the current pool.
  std::vector<size_t> sharers_;           // It counts the members of each slot.
};

}  // namespace

std::vector<assignor::SharedAssignment> assign_simple(const AssignorInput& input) {
  return SimpleAssignor(input).run();
}

}  // namespace pelton::broker::share_group
