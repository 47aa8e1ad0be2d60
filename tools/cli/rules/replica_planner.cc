#include "tools/cli/rules/replica_planner.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <ranges>
#include <tuple>
#include <utility>

#include "tools/cli/rules/leader_planner.h"
#include "tools/cli/rules/replica_layout.h"

namespace pelton::cli {
namespace {

constexpr size_t kMaxRounds = 4;

class ReplicaPlanner {
 public:
  ReplicaPlanner(const ClusterState& cluster, const PlanGoal& goal, bool packs_tightly)
      : packs_tightly_(packs_tightly),
        cluster_(cluster),
        goal_(goal),
        layout_(cluster, goal),
        balance_(layout_.pieces(), layout_.capacities()),
        search_(balance_, layout_, layout_.pieces()) {}

  client::Expected<std::vector<Placement>> plan() {
    if (client::Error error = place_new_replicas()) return error;
    for (size_t round = 0; goal_.rebalance && round < kMaxRounds; ++round) {
      if (!rebalance() || !layout_.finish_round()) break;
    }
    return layout_.placements();
  }

  // Returns whether each replica that had to be placed has found room.
  [[nodiscard]] bool fits() const { return fits_; }

 private:
  // Lists the pieces with the largest first, because those are the hardest to fit.
  template <class Wanted>
  std::vector<Piece*> pieces_where(Wanted wanted) {
    std::vector<Piece*> pieces;
    for (Piece& piece : layout_.pieces()) {
      if (wanted(piece)) pieces.push_back(&piece);
    }
    std::ranges::stable_sort(pieces, std::greater(), &Piece::bytes);
    return pieces;
  }

  // Returns the other node with the fewest replicas in its rack, and then with the highest rank.
  template <class Accept, class Rank>
  Node best_place(const Piece& piece, Accept accept, Rank rank) {
    auto order = [&](Node node) {
      return std::tuple(SIZE_MAX - layout_.rack_mates(piece, node), rank(node), balance_.gain(piece, node));
    };
    Node best = kNoNode;
    for (Node node : layout_.targets(piece)) {
      if (!layout_.is_vacant(piece, node) || !accept(node)) continue;
      if (best == kNoNode || order(node) > order(best)) best = node;
    }
    return best;
  }

  // Moves a replica to a node with room and with fewer than `mates` replicas in its rack, if there is one.
  bool evict(Piece& piece, size_t mates, double fill) {
    auto accept = [&](Node node) {
      return layout_.rack_mates(piece, node) < mates && layout_.room_after_copy(piece, node, fill) >= 0;
    };
    const Node place = best_place(piece, accept, [](Node) { return 0; });
    if (place != kNoNode) search_.move(piece, place);
    return place != kNoNode;
  }

  // Each replica first goes where the most room is, so that the plan fits if it can. The search then evens the load.
  client::Error place_new_replicas() {
    std::vector<Piece*> pieces = pieces_where([](const Piece& piece) { return piece.node == kNoNode; });
    for (Piece* piece : pieces) {
      auto rank = [&](Node node) {
        const int64_t room = layout_.room_after_copy(*piece, node, kMaxDiskFill);
        return std::pair(room >= 0, packs_tightly_ && room >= 0 ? -room : room);
      };
      const Node place = best_place(*piece, [](Node) { return true; }, rank);
      if (place == kNoNode) {
        const client::TopicPartition& id = cluster_.partitions[piece->partition].id;
        return {client::ErrorCode::kInvalidArgument,
                fmt::format("too few brokers are available for replication factor {} of {}-{}; add a broker or "
                            "lower the replication factor",
                            layout_.replicas_of(piece->partition).size(), id.topic, id.partition)};
      }
      fits_ &= rank(place).first;
      search_.move(*piece, place);
    }
    search_.improve(std::move(pieces));
    return {};
  }

  // Returns whether it has moved a replica. A running move keeps its target, so that a repeated command resumes it.
  // A partition whose move might not finish stays too, because later rounds would wait for its space.
  bool rebalance() {
    std::vector<Piece*> pieces = pieces_where([&](const Piece& piece) {
      const PartitionState& partition = cluster_.partitions[piece.partition];
      return layout_.receives(piece.node) && !layout_.has_moved(piece.partition) && !partition.reassigning() &&
             partition.leader >= 0 && partition.incomplete.empty() && goal_.selects(partition);
    });
    bool forced = spread_over_racks(pieces);
    forced |= relieve_full_disks(pieces);
    // The search knows only brokers, so it leaves the replicas alone that have moved within theirs.
    std::erase_if(pieces,
                  [](const Piece* piece) { return piece->copy != nullptr && piece->is_at_home_on(piece->node); });
    if (!forced) return search_.improve_if_worthwhile(std::move(pieces));
    search_.improve(std::move(pieces));
    return true;
  }

  bool spread_over_racks(const std::vector<Piece*>& pieces) {
    bool moved = false;
    for (bool again = true; std::exchange(again, false);) {
      for (Piece* piece : pieces) {
        const size_t mates = layout_.rack_mates(*piece, piece->node);
        if (mates > 0 && evict(*piece, mates, kMaxDiskFill)) moved = again = true;
      }
    }
    return moved;
  }

  // Large replicas that do not exceed the excess go first, and small ones cover the rest. If the other disks are nearly
  // full too, the relief ends at the limit itself.
  bool relieve_full_disks(const std::vector<Piece*>& pieces) {
    bool moved = false;
    for (double fill : {kRelaxedDiskFill, kMaxDiskFill}) {
      for (Piece* piece : pieces) moved |= relieve(*piece, piece->bytes, fill);
      for (Piece* piece : std::views::reverse(pieces)) moved |= relieve(*piece, 1, fill);
    }
    return moved;
  }

  bool relieve(Piece& piece, uint64_t least_excess, double fill) {
    const Disk* disk = piece.copy == nullptr ? layout_.home_disk(piece, piece.node) : nullptr;
    if (disk == nullptr || piece.bytes == 0 || disk->room(kMaxDiskFill) >= 0) return false;
    if (std::cmp_less(-disk->room(fill) - disk->outgoing, least_excess)) return false;
    if (layout_.room_after_copy(piece, piece.node, fill) < 0)
      return evict(piece, layout_.rack_mates(piece, piece.node) + 1, fill);
    search_.move(piece, piece.node, layout_.roomiest_disk(piece.node));
    return true;
  }

  const bool packs_tightly_;  // Each new replica takes the least room that is enough, and not the most.
  bool fits_ = true;
  const ClusterState& cluster_;
  const PlanGoal& goal_;
  ReplicaLayout layout_;
  Balance balance_;
  BalanceSearch search_;
};

// A single broker without a rack would form a rack of its own, and so receive a replica of every partition.
client::Error check_racks(const ClusterState& cluster, const PlanGoal& goal) {
  std::optional<int32_t> with, without;
  for (const auto& [id, broker] : cluster.brokers) {
    if (goal.receives_replicas(id, broker)) (broker.rack.empty() ? without : with) = id;
  }
  if (goal.ignore_racks || !with || !without) return {};
  return {client::ErrorCode::kInvalidArgument,
          fmt::format("broker {} has a rack and broker {} has none; set broker.rack or add --ignore-racks", *with,
                      *without)};
}

}  // namespace

bool PlanGoal::receives_replicas(int32_t id, const BrokerState& broker) const {
  auto usable = [](const client::LogDirDescription& directory) { return directory.online && !directory.cordoned; };
  return broker.up() && std::ranges::any_of(broker.log_dirs, usable) && !has_id(drained, id) && !has_id(excluded, id);
}

client::Expected<std::vector<Placement>> plan_replicas(const ClusterState& cluster, const PlanGoal& goal) {
  if (client::Error error = check_racks(cluster, goal)) return error;
  ReplicaPlanner planner(cluster, goal, false);
  auto placements = planner.plan();
  if (!planner.fits()) {
    ReplicaPlanner tight(cluster, goal, true);
    if (auto packed = tight.plan(); packed && tight.fits()) placements = std::move(packed);
  }
  if (placements) plan_leaders(cluster, goal, *placements);
  return placements;
}

std::vector<const PartitionState*> too_busy_partitions(const ClusterState& cluster, const PlanGoal& goal) {
  constexpr double kTolerance = 1.1;
  const auto brokers = std::ranges::count_if(
      cluster.brokers, [&](const auto& entry) { return goal.receives_replicas(entry.first, entry.second); });
  double total = 0;
  for (const PartitionState& partition : cluster.partitions) total += static_cast<double>(partition.write_rate);
  const double limit =
      std::max(kTolerance * total / static_cast<double>(std::max<ptrdiff_t>(brokers, 1)), kLeastMeanRate);
  std::vector<const PartitionState*> partitions;
  for (const PartitionState& partition : cluster.partitions) {
    if (static_cast<double>(partition.write_rate) > limit) partitions.push_back(&partition);
  }
  std::ranges::stable_sort(partitions, std::greater(), &PartitionState::write_rate);
  return partitions;
}

}  // namespace pelton::cli
