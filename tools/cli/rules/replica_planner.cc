#include "tools/cli/rules/replica_planner.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

namespace pelton::cli {
namespace {

bool receives_replicas(int32_t id, const BrokerState& broker, const PlanGoal& goal) {
  auto usable = [](const client::LogDirDescription& directory) { return directory.online && !directory.cordoned; };
  return broker.up() && std::ranges::any_of(broker.log_dirs, usable) && !has_id(goal.drained, id) &&
         !has_id(goal.excluded, id);
}

// Every balancing step improves one goal and harms no earlier one, so the passes end.
class ReplicaPlanner {
 public:
  ReplicaPlanner(const ClusterState& cluster, const PlanGoal& goal) : goal_(goal) {
    std::map<int32_t, Node> nodes;
    std::map<std::string, size_t> racks;
    for (const auto& [id, broker] : cluster.brokers) {
      const size_t rack = racks.emplace(goal.ignore_racks ? "" : broker.rack, racks.size()).first->second;
      const bool receives = receives_replicas(id, broker, goal);
      if (receives) receivers_.push_back(brokers_.size());
      nodes[id] = brokers_.size();
      brokers_.push_back({id, rack, receives, has_id(goal.drained, id)});
    }
    totals_.resize(brokers_.size());
    items_.reserve(cluster.partitions.size());
    for (const PartitionState& state : cluster.partitions) {
      Topic& topic = topics_[state.id.topic];
      topic.counts.resize(brokers_.size());
      Item& item = items_.emplace_back(Item{&state, &topic.counts});
      for (int32_t id : state.target()) {
        item.nodes.push_back(nodes.at(id));
        count(item, item.nodes.back(), 1);
      }
      if (item.nodes.empty() || !(goal.only.empty() || goal.only.contains(state.id))) continue;
      topic.movable.push_back(&item);
      movable_.push_back(&item);
    }
  }

  client::Expected<std::vector<BrokerIds>> plan() {
    for (Item* item : movable_) {
      if (resize_and_drain(*item)) continue;
      const client::TopicPartition& id = item->state->id;
      return client::Error(
          client::ErrorCode::kInvalidArgument,
          fmt::format("too few brokers are available for replication factor {} of {}-{}; add a broker or "
                      "lower the replication factor",
                      std::max(goal_.replication_factor, item->nodes.size()), id.topic, id.partition));
    }
    if (goal_.rebalance && !receivers_.empty()) rebalance();
    std::vector<BrokerIds> result;
    for (const Item& item : items_) {
      BrokerIds& ids = result.emplace_back();
      for (Node node : item.nodes) ids.push_back(brokers_[node].id);
    }
    return result;
  }

 private:
  using Node = size_t;                  // It is an index into brokers_.
  using Counts = std::vector<int32_t>;  // It has a number for each Node.
  static constexpr Node kNoNode = SIZE_MAX;

  struct Broker {
    int32_t id;
    size_t rack;
    bool receives;
    bool drained;
  };
  struct Item {
    const PartitionState* state;
    Counts* topic_counts;
    std::vector<Node> nodes;
  };
  using Items = std::vector<Item*>;
  struct Topic {
    Counts counts;
    Items movable;
  };

  void count(Item& item, Node node, int32_t change) {
    (*item.topic_counts)[node] += change;
    totals_[node] += change;
  }

  void replace(Item& item, Node from, Node to) {
    std::ranges::replace(item.nodes, from, to);
    count(item, from, -1);
    count(item, to, 1);
  }

  // Counts the replicas in the rack of `node`, except the one on `leaving` and those on drained brokers.
  [[nodiscard]] int32_t rack_mates(const Item& item, Node node, Node leaving) const {
    int32_t mates = 0;
    for (Node other : item.nodes) {
      if (other != leaving && !brokers_[other].drained && brokers_[other].rack == brokers_[node].rack) ++mates;
    }
    return mates;
  }

  // A lower rank is a better place for the replica that is now on `leaving`.
  [[nodiscard]] std::tuple<int32_t, int32_t, int32_t> rank(const Item& item, Node node, Node leaving) const {
    return {rack_mates(item, node, leaving), (*item.topic_counts)[node], totals_[node]};
  }

  template <class Accept>
  [[nodiscard]] Node best_place(const Item& item, Node leaving, Accept accept) const {
    Node best = kNoNode;
    for (Node node : receivers_) {
      if (!accept(node) || std::ranges::count(item.nodes, node) > 0) continue;
      if (best == kNoNode || rank(item, node, leaving) < rank(item, best, leaving)) best = node;
    }
    return best;
  }
  [[nodiscard]] Node best_place(const Item& item, Node leaving) const {
    return best_place(item, leaving, [](Node) { return true; });
  }

  // Returns false if there are too few brokers.
  bool resize_and_drain(Item& item) {
    const size_t wanted = goal_.replication_factor > 0 ? goal_.replication_factor : item.nodes.size();
    while (item.nodes.size() > wanted) {
      const Node dropped = std::ranges::max(item.nodes, {}, [&](Node node) {
        const int32_t id = brokers_[node].id;
        return std::tuple(!has_id(item.state->isr, id), item.state->incomplete.contains(id), !brokers_[node].receives,
                          node != item.nodes.front(), rank(item, node, node));
      });
      std::erase(item.nodes, dropped);
      count(item, dropped, -1);
    }
    for (Node node : item.nodes) {
      if (!brokers_[node].drained) continue;
      const Node place = best_place(item, node);
      if (place == kNoNode) return false;
      replace(item, node, place);
    }
    while (item.nodes.size() < wanted) {
      const Node place = best_place(item, kNoNode);
      if (place == kNoNode) return false;
      item.nodes.push_back(place);
      count(item, place, 1);
    }
    return true;
  }

  void rebalance() {
    for (Item* item : movable_) spread_over_racks(*item);
    // In the first round, only brokers below the average receive replicas. Others would have to give some away later.
    for (bool first = true, changed = true; changed; first = false) {
      changed = first;
      for (auto& [name, topic] : topics_) changed |= level(topic.movable, topic.counts, first);
      changed |= level(movable_, totals_, first);
    }
    balance_leaders();
  }

  void spread_over_racks(Item& item) {
    for (;;) {
      const Node worst = std::ranges::max(
          item.nodes, {}, [&](Node node) { return std::pair(brokers_[node].receives, rank(item, node, node)); });
      const int32_t mates = rack_mates(item, worst, worst);
      if (mates == 0 || !brokers_[worst].receives) return;
      const Node place = best_place(item, worst, [&](Node node) { return rack_mates(item, node, worst) < mates; });
      if (place == kNoNode) return;
      replace(item, worst, place);
    }
  }

  // Lists each broker's replicas with the cheapest last. A replica that the plan creates costs nothing to redirect.
  [[nodiscard]] std::vector<Items> candidates_of(const Items& items) const {
    std::vector<Items> lists(brokers_.size());
    Items by_size = items;
    std::ranges::stable_sort(by_size, [](const Item* a, const Item* b) { return a->state->bytes > b->state->bytes; });
    for (bool stored : {true, false}) {
      for (Item* item : by_size) {
        for (Node node : item->nodes) {
          if (has_id(item->state->replicas, brokers_[node].id) == stored) lists[node].push_back(item);
        }
      }
    }
    return lists;
  }

  // Moves replicas from the brokers with the highest counts to those with at least 2 less, and returns whether it has
  // moved any. `counts` belongs to a topic or to the cluster, and follows the moves.
  bool level(const Items& items, const Counts& counts, bool only_below_average) {
    int64_t sum = 0;
    int32_t lowest = INT32_MAX, highest = 0;
    for (Node node : receivers_) {
      sum += counts[node];
      lowest = std::min(lowest, counts[node]);
      highest = std::max(highest, counts[node]);
    }
    if (highest - lowest < 2) return false;
    std::vector<Items> candidates = candidates_of(items);
    auto has_room = [&](Node node) { return !only_below_average || counts[node] * std::ssize(receivers_) < sum; };
    for (bool moved = false;;) {
      Node from = kNoNode;
      lowest = INT32_MAX;
      for (Node node : receivers_) {
        lowest = std::min(lowest, counts[node]);
        if (candidates[node].empty()) continue;
        if (from == kNoNode || std::pair(counts[node], totals_[node]) > std::pair(counts[from], totals_[from]))
          from = node;
      }
      if (from == kNoNode || counts[from] - lowest < 2) return moved;
      Item& item = *candidates[from].back();
      candidates[from].pop_back();
      const Counts& in_topic = *item.topic_counts;
      const int32_t mates = rack_mates(item, from, from);
      const Node to = best_place(item, from, [&](Node node) {
        return counts[from] - counts[node] >= 2 && has_room(node) && in_topic[node] < in_topic[from] &&
               rack_mates(item, node, from) <= mates;
      });
      if (to == kNoNode) continue;
      replace(item, from, to);
      moved = true;
    }
  }

  // Reorders replicas, which copies no data. The counts refer to preferred leaders from here on.
  void balance_leaders() {
    for (Item& item : items_) {
      for (size_t i = 1; i < item.nodes.size(); ++i) count(item, item.nodes[i], -1);
    }
    for (bool changed = true; std::exchange(changed, false);) {
      for (Item* item : movable_) {
        const Counts& in_topic = *item->topic_counts;
        Node& leader = item->nodes.front();
        for (Node& node : item->nodes) {
          const int32_t gap = in_topic[leader] - in_topic[node];
          const bool improves = gap >= 2 || (gap == 1 && totals_[leader] - totals_[node] >= 2);
          if (!improves || !brokers_[node].receives || !brokers_[leader].receives) continue;
          count(*item, leader, -1);
          count(*item, node, 1);
          std::swap(leader, node);
          changed = true;
        }
      }
    }
  }

  const PlanGoal& goal_;
  std::vector<Broker> brokers_;
  std::vector<Node> receivers_;
  std::map<std::string, Topic> topics_;
  std::vector<Item> items_;
  Items movable_;
  Counts totals_;
};

// A single broker without a rack would form a rack of its own, and so receive a replica of every partition.
client::Error check_racks(const ClusterState& cluster, const PlanGoal& goal) {
  std::optional<int32_t> with, without;
  for (const auto& [id, broker] : cluster.brokers) {
    if (receives_replicas(id, broker, goal)) (broker.rack.empty() ? without : with) = id;
  }
  if (goal.ignore_racks || !with || !without) return {};
  return {client::ErrorCode::kInvalidArgument,
          fmt::format("broker {} has a rack and broker {} has none; set broker.rack or add --ignore-racks", *with,
                      *without)};
}

}  // namespace

client::Expected<std::vector<BrokerIds>> plan_replicas(const ClusterState& cluster, const PlanGoal& goal) {
  if (client::Error error = check_racks(cluster, goal)) return error;
  return ReplicaPlanner(cluster, goal).plan();
}

}  // namespace pelton::cli
