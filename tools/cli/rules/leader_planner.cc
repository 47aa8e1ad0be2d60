#include "tools/cli/rules/leader_planner.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "tools/cli/rules/balance_search.h"

namespace pelton::cli {
namespace {

class Leaderships final : public PlacementRules {
 public:
  // `candidates` returns the replicas that may become the leader of the partition with that index.
  Leaderships(const ClusterState& cluster, std::vector<Placement>& placements,
              const std::function<BrokerIds(size_t)>& candidates)
      : placements_(placements), homes_(placements.size()), targets_(placements.size()) {
    std::map<int32_t, Node> nodes;
    for (const auto& entry : cluster.brokers) {
      nodes[entry.first] = ids_.size();
      ids_.push_back(entry.first);
    }
    takes_part_.resize(ids_.size());
    for (size_t i = 0, topic = 0; i < placements.size(); ++i) {
      const PartitionState& partition = cluster.partitions[i];
      if (i > 0 && partition.id.topic != cluster.partitions[i - 1].id.topic) ++topic;
      if (placements[i].replicas.empty()) continue;
      for (int32_t id : candidates(i)) takes_part_[targets_[i].emplace_back(nodes.at(id))] = 1;
      homes_[i] = nodes.at(placements[i].replicas.front());
      pieces_.push_back(
          {.partition = i, .topic = topic, .rate = partition.write_rate, .homes = {&homes_[i], 1}, .node = homes_[i]});
    }
  }

  void plan(bool only_if_worthwhile) {
    std::vector<Piece*> movable;
    for (Piece& piece : pieces_) {
      if (targets(piece).empty()) continue;
      if (!is_target(piece, piece.node)) piece.node = targets(piece).front();
      movable.push_back(&piece);
    }
    Balance balance(pieces_, takes_part_);
    BalanceSearch search(balance, *this, pieces_);
    if (only_if_worthwhile) {
      search.improve_if_worthwhile(std::move(movable));
    } else {
      search.improve(std::move(movable));
    }
    for (const Piece& piece : pieces_) {
      BrokerIds& replicas = placements_[piece.partition].replicas;
      const auto leader = std::ranges::find(replicas, ids_[piece.node]);
      std::rotate(replicas.begin(), leader, leader + 1);
    }
  }

  [[nodiscard]] std::span<const Node> targets(const Piece& piece) const override { return targets_[piece.partition]; }
  [[nodiscard]] bool allows(const Piece& /*piece*/, Node /*to*/) override { return true; }

 private:
  std::vector<Placement>& placements_;
  BrokerIds ids_;                   // It has an element for each node.
  std::vector<double> takes_part_;  // It is 1 for a node that is a candidate somewhere.
  std::vector<Node> homes_;         // It has an element for each partition, like targets_.
  std::vector<std::vector<Node>> targets_;
  std::vector<Piece> pieces_;
};

// Returns the brokers that share partitions with others, and come neither first in such a list nor before a broker that
// does. A demotion leaves no other trace.
BrokerIds demoted_brokers(const ClusterState& cluster) {
  std::set<int32_t> preferred, demoted;
  for (const PartitionState& partition : cluster.partitions) {
    const BrokerIds replicas = partition.target();
    if (replicas.size() < 2) continue;
    preferred.insert(replicas.front());
    demoted.insert(replicas.begin(), replicas.end());
  }
  for (const PartitionState& partition : cluster.partitions) {
    BrokerIds replicas = partition.target();
    while (!replicas.empty() && !preferred.contains(replicas.back())) replicas.pop_back();
    for (int32_t id : replicas) demoted.erase(id);
  }
  return {demoted.begin(), demoted.end()};
}

BrokerIds avoiding(const BrokerIds& ids, const BrokerIds& demoted) {
  BrokerIds others = without_ids(ids, demoted);
  return others.empty() ? ids : others;
}

}  // namespace

void plan_leaders(const ClusterState& cluster, const PlanGoal& goal, std::vector<Placement>& placements) {
  BrokerIds passive;
  for (const auto& [id, broker] : cluster.brokers) {
    if (!goal.receives_replicas(id, broker)) passive.push_back(id);
  }
  const BrokerIds demoted = demoted_brokers(cluster);
  bool copies = false;
  Leaderships leaderships(cluster, placements, [&](size_t index) {
    const PartitionState& partition = cluster.partitions[index];
    const BrokerIds present = partition.target();
    BrokerIds ids = without_ids(placements[index].replicas, passive);
    const bool copied = !without_ids(ids, present).empty();
    copies |= copied;
    const bool replaced = has_id(goal.drained, present.front());
    const bool free = goal.rebalance && !has_id(passive, present.front()) && (copied || !partition.reassigning());
    if (!goal.selects(partition) || !(free || replaced)) return BrokerIds();
    return goal.rebalance ? ids : avoiding(ids, demoted);
  });
  leaderships.plan(!copies);
}

std::vector<Placement> plan_demotion(const ClusterState& cluster, int32_t broker) {
  const BrokerIds demoted = demoted_brokers(cluster);
  std::vector<Placement> placements;
  placements.reserve(cluster.partitions.size());
  for (const PartitionState& partition : cluster.partitions) {
    BrokerIds& replicas = placements.emplace_back(partition.target()).replicas;
    // The controller would elect a new preferred leader that is in the ISR, even if it lacks records.
    const bool is_only_copy = cluster.copies(partition) == BrokerIds{broker} && !cluster.lacking(partition).empty();
    if (!is_only_copy) std::ranges::stable_partition(replicas, [&](int32_t id) { return id != broker; });
  }
  Leaderships(cluster, placements, [&](size_t index) {
    const PartitionState& partition = cluster.partitions[index];
    if (partition.leader != broker && partition.target().front() != broker) return BrokerIds();
    return avoiding(without_ids(without_ids(cluster.copies(partition), partition.removing), {broker}), demoted);
  }).plan(false);
  return placements;
}

}  // namespace pelton::cli
