#include "tools/cli/rules/replica_layout.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <string>
#include <tuple>
#include <utility>

namespace pelton::cli {
namespace {

// Returns the replicas that remain with goal.replication_factor. `counts` has the replicas of the partition's topic on
// each broker, and follows the change.
BrokerIds kept_replicas(const ClusterState& cluster, const PlanGoal& goal, const PartitionState& partition,
                        std::map<int32_t, int64_t>& counts, std::map<int32_t, int64_t>& totals) {
  BrokerIds ids = partition.target();
  while (goal.replication_factor > 0 && ids.size() > goal.replication_factor) {
    const int32_t dropped = std::ranges::max(ids, {}, [&](int32_t id) {
      const BrokerState& broker = cluster.brokers.at(id);
      const auto mates = std::ranges::count_if(
          ids, [&](int32_t other) { return goal.ignore_racks || cluster.brokers.at(other).rack == broker.rack; });
      return std::tuple(!has_id(partition.isr, id), partition.incomplete.contains(id),
                        !goal.receives_replicas(id, broker), id != ids.front(), mates, counts[id], totals[id]);
    });
    std::erase(ids, dropped);
    --counts[dropped];
    --totals[dropped];
  }
  return ids;
}

}  // namespace

ReplicaLayout::ReplicaLayout(const ClusterState& cluster, const PlanGoal& goal)
    : locations_(cluster), space_(cluster, locations_), rounds_(cluster.partitions.size(), SIZE_MAX) {
  std::map<int32_t, Node> nodes;
  std::map<std::string, size_t> racks;
  for (const auto& [id, broker] : cluster.brokers) {
    const size_t rack = racks.emplace(goal.ignore_racks ? "" : broker.rack, racks.size()).first->second;
    nodes[id] = brokers_.size();
    brokers_.push_back({id, rack, goal.receives_replicas(id, broker), space_.by_broker()[id]});
    if (brokers_.back().receives) receivers_.push_back(nodes[id]);
    for (Disk& disk : brokers_.back().disks) {
      if (goal.rebalance && goal.ignore_space) disk.capacity = 0;
    }
  }
  std::map<std::string, std::map<int32_t, int64_t>> counts;
  std::map<int32_t, int64_t> totals;
  for (const PartitionState& partition : cluster.partitions) {
    for (int32_t id : goal.replication_factor > 0 ? partition.target() : BrokerIds()) {
      ++counts[partition.id.topic][id];
      ++totals[id];
    }
  }
  for (size_t i = 0, topic = 0; i < cluster.partitions.size(); ++i) {
    const PartitionState& partition = cluster.partitions[i];
    if (i > 0 && partition.id.topic != cluster.partitions[i - 1].id.topic) ++topic;
    const bool selected = goal.selects(partition) && !partition.target().empty();
    const BrokerIds ids =
        selected ? kept_replicas(cluster, goal, partition, counts[partition.id.topic], totals) : partition.target();
    // A repeated command must not relieve a disk again of the bytes that are leaving it already.
    for (int32_t id : partition.replicas) {
      const ReplicaLocations::Location location = locations_.of(partition.id, id);
      Disk* disk = space_.find(id, location.path);
      if (disk != nullptr && (has_id(partition.removing, id) || !location.future_path.empty()))
        disk->outgoing += static_cast<int64_t>(location.bytes);
    }
    starts_.push_back(pieces_.size());
    for (size_t slot = 0; slot < std::max(ids.size(), selected ? goal.replication_factor : 0); ++slot) {
      Piece& piece = pieces_.emplace_back(Piece{i, topic, partition.write_rate, partition.bytes});
      Disk*& disk = home_disks_.emplace_back();
      if (slot >= ids.size() || (selected && has_id(goal.drained, ids[slot]))) continue;
      piece.node = nodes.at(ids[slot]);
      const ReplicaLocations::Location location = locations_.of(partition.id, ids[slot]);
      if (location.future_path.empty()) disk = space_.find(ids[slot], location.path);
    }
  }
  starts_.push_back(pieces_.size());
  homes_.resize(pieces_.size());
  std::ranges::transform(pieces_, homes_.begin(), &Piece::node);
  for (Piece& piece : pieces_) {
    piece.homes = std::span(homes_).subspan(starts_[piece.partition], replicas_of(piece.partition).size());
  }
}

std::vector<double> ReplicaLayout::capacities() const {
  std::vector<double> sizes(brokers_.size());
  for (Node node : receivers_) {
    for (const Disk& disk : brokers_[node].disks) sizes[node] += disk.accepts ? static_cast<double>(disk.capacity) : 0;
  }
  if (std::ranges::any_of(receivers_, [&](Node node) { return sizes[node] == 0; })) {
    for (Node node : receivers_) sizes[node] = 1;
  }
  return sizes;
}

bool ReplicaLayout::is_vacant(const Piece& piece, Node node) {
  return std::ranges::count(replicas_of(piece.partition), node, &Piece::node) == 0;
}

size_t ReplicaLayout::rack_mates(const Piece& piece, Node node) {
  return static_cast<size_t>(std::ranges::count_if(replicas_of(piece.partition), [&](const Piece& other) {
    return &other != &piece && other.node != kNoNode && brokers_[other.node].rack == brokers_[node].rack;
  }));
}

int64_t ReplicaLayout::room_after_copy(const Piece& piece, Node node, double fill) {
  const int64_t room = roomiest_disk(node)->room(fill) - static_cast<int64_t>(piece.bytes);
  lacked_space_ |= room < 0;
  return room;
}

Disk* ReplicaLayout::home_disk(const Piece& piece, Node node) const {
  const auto home = std::ranges::find(piece.homes, node);
  return home == piece.homes.end() ? nullptr : home_disks_[static_cast<size_t>(&*home - homes_.data())];
}

bool ReplicaLayout::allows(const Piece& piece, Node to) {
  if (!is_vacant(piece, to) || rack_mates(piece, to) > rack_mates(piece, piece.node)) return false;
  if (piece.is_at_home_on(to)) {
    // Undoing a move must not undo the relief of a full disk.
    const Disk* home = home_disk(piece, to);
    return home == nullptr || home->room(kMaxDiskFill) >= 0 ||
           std::cmp_greater_equal(home->room(kRelaxedDiskFill) + home->outgoing, piece.bytes);
  }
  return room_after_copy(piece, to, kRelaxedDiskFill) >= 0;
}

void ReplicaLayout::count(const Piece& piece, int32_t change) {
  const int64_t bytes = change * static_cast<int64_t>(piece.bytes);
  if (piece.copy != nullptr) {
    piece.copy->incoming += bytes;
  } else if (Disk* home = home_disk(piece, piece.node)) {
    home->outgoing -= bytes;
  }
}

bool ReplicaLayout::finish_round() {
  for (const Piece& piece : pieces_) {
    if (piece.copy != nullptr) rounds_[piece.partition] = std::min(rounds_[piece.partition], round_);
  }
  ++round_;
  for (Broker& broker : brokers_) {
    for (Disk& disk : broker.disks) disk.used += std::exchange(disk.incoming, 0) - std::exchange(disk.outgoing, 0);
  }
  return std::exchange(lacked_space_, false);
}

std::vector<Placement> ReplicaLayout::placements() {
  std::vector<Placement> result(rounds_.size());
  for (size_t i = 0; i < result.size(); ++i) {
    // A replica that stays keeps its place in the list, and the new ones take the places of those that leave.
    std::vector<Node> arrived;
    for (const Piece& piece : replicas_of(i) | std::views::reverse) {
      if (!piece.is_at_home_on(piece.node)) arrived.push_back(piece.node);
      const Disk* copy = piece.copy;
      if (copy == nullptr) continue;
      result[i].round = std::min(rounds_[i], round_);
      const Broker& broker = brokers_[piece.node];
      const bool has_choice =
          piece.is_at_home_on(piece.node) || std::ranges::count(broker.disks, true, &Disk::accepts) > 1;
      if (has_choice && copy->capacity > 0) result[i].log_dirs[broker.id] = copy->path;
    }
    for (size_t slot = starts_[i]; slot < starts_[i + 1]; ++slot) {
      const bool stays = !is_vacant(pieces_[slot], homes_[slot]);
      result[i].replicas.push_back(brokers_[stays ? homes_[slot] : arrived.back()].id);
      if (!stays) arrived.pop_back();
    }
  }
  return result;
}

}  // namespace pelton::cli
