#include "client/group/assignors.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace pelton::client::detail {

void assign_ranges(const std::vector<AssignableTopic>& topics, std::vector<Assignee>& members) {
  for (const AssignableTopic& topic : topics) {
    size_t subscribers = topic.subscribers.size();
    int32_t next = 0;
    for (size_t rank = 0; rank < subscribers; ++rank) {
      size_t share = topic.partitions / subscribers + (rank < topic.partitions % subscribers ? 1 : 0);
      for (; share > 0; --share) members[topic.subscribers[rank]].assigned[topic.name].push_back(next++);
    }
  }
}

void assign_round_robin(const std::vector<AssignableTopic>& topics, std::vector<Assignee>& members) {
  size_t next = 0;
  for (const AssignableTopic& topic : topics) {
    for (size_t index = 0; index < topic.partitions; ++index) {
      auto found = std::ranges::lower_bound(topic.subscribers, next);
      size_t member = found == topic.subscribers.end() ? topic.subscribers.front() : *found;
      members[member].assigned[topic.name].push_back(static_cast<int32_t>(index));
      next = member + 1;
    }
  }
}

void run_assignor(const Assignor& assignor, const PartitionCounts& counts, std::vector<Assignee>& members) {
  // A static member gets a new id when it restarts, so its instance id decides its place.
  std::ranges::sort(members, {}, [](const Assignee& member) {
    return std::pair<bool, std::string_view>(!member.instance_id, member.instance_id ? *member.instance_id : member.id);
  });
  std::map<std::string_view, std::vector<size_t>> subscribers;
  for (size_t member = 0; member < members.size(); ++member) {
    for (const std::string& topic : members[member].subscription.topics) subscribers[topic].push_back(member);
  }
  std::vector<AssignableTopic> topics;
  for (const auto& [name, partitions] : counts) {
    auto found = subscribers.find(name);
    if (found != subscribers.end()) topics.push_back({name, partitions, std::move(found->second)});
  }
  assignor.assign(topics, members);
}

}  // namespace pelton::client::detail
