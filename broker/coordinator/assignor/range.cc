// The range assignor gives each subscriber of a topic one contiguous range of its partitions. Topics with the same
// subscribers and the same number of partitions are therefore co-partitioned. Previous targets are ignored.
#include <algorithm>
#include <functional>
#include <numeric>
#include <string_view>
#include <tuple>

#include "broker/coordinator/assignor/ownership.h"

namespace pelton::broker::assignor {
namespace {

// Static members come first and are ordered by instance id, so they keep their ranges when they restart.
std::vector<uint32_t> order_members(const Input& input) {
  std::vector<uint32_t> order(input.members.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::sort(order, {}, [&](uint32_t index) {
    const Member& member = input.members[index];
    return std::tuple(!member.instance_id, std::string_view(member.instance_id ? *member.instance_id : member.id),
                      index);
  });
  return order;
}

}  // namespace

void assign_range(const Input& input, Ownership& ownership) {
  // A rank is a position in `order`.
  std::vector<uint32_t> order = order_members(input);
  std::vector<std::vector<uint32_t>> ranks(input.subscriptions.size());
  for (uint32_t rank = 0; rank < order.size(); ++rank) ranks[input.members[order[rank]].subscription].push_back(rank);

  // The heap merges the subscriptions of a topic by rank. The merge ends with the last partition, so a topic with few
  // partitions is cheap however many subscribers it has.
  std::vector<std::span<const uint32_t>> heap;
  auto first_rank = [](std::span<const uint32_t> remaining) { return remaining.front(); };
  for (uint32_t topic = 0; topic < input.topics.size(); ++topic) {
    heap.clear();
    for (uint32_t subscription : ownership.subscriptions_to(topic)) heap.emplace_back(ranks[subscription]);
    std::ranges::make_heap(heap, std::greater(), first_rank);

    std::span<uint32_t> unassigned = ownership.of(topic);
    for (size_t subscribers = ownership.count_subscribers(topic); !unassigned.empty(); --subscribers) {
      std::ranges::pop_heap(heap, std::greater(), first_rank);
      size_t share = (unassigned.size() + subscribers - 1) / subscribers;
      std::ranges::fill(unassigned.first(share), order[heap.back().front()]);
      unassigned = unassigned.subspan(share);
      heap.back() = heap.back().subspan(1);
      if (heap.back().empty()) {
        heap.pop_back();
      } else {
        std::ranges::push_heap(heap, std::greater(), first_rank);
      }
    }
  }
}

}  // namespace pelton::broker::assignor
