// The replicas of a cluster while a plan moves them, and the rules of racks and disks that limit those moves.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "tools/cli/rules/balance_search.h"
#include "tools/cli/rules/disk_space.h"
#include "tools/cli/rules/replica_planner.h"

namespace pelton::cli {

// A move that only evens out the load stays below this fill, and a full disk is relieved down to it. The distance to
// kMaxDiskFill keeps the next run from undoing the move after the partitions have grown.
inline constexpr double kRelaxedDiskFill = 0.80;

class ReplicaLayout final : public PlacementRules {
 public:
  // The replicas on drained brokers, and those that a higher replication factor adds, start on kNoNode.
  ReplicaLayout(const ClusterState& cluster, const PlanGoal& goal);

  std::span<Piece> pieces() { return pieces_; }
  std::span<Piece> replicas_of(size_t partition) {
    return pieces().subspan(starts_[partition], starts_[partition + 1] - starts_[partition]);
  }
  // The result suits the constructor of Balance.
  [[nodiscard]] std::vector<double> capacities() const;
  [[nodiscard]] bool receives(Node node) const { return brokers_[node].receives; }

  // Returns false if the partition has another replica on the node.
  [[nodiscard]] bool is_vacant(const Piece& piece, Node node);
  // Counts the partition's other replicas in the rack of the node.
  [[nodiscard]] size_t rack_mates(const Piece& piece, Node node);
  // Returns the bytes that would remain below `fill` if the piece were copied to the node.
  [[nodiscard]] int64_t room_after_copy(const Piece& piece, Node node, double fill);
  // Returns the disk on which the node stored the piece's partition before the plan, or null.
  [[nodiscard]] Disk* home_disk(const Piece& piece, Node node) const;
  [[nodiscard]] Disk* roomiest_disk(Node node) { return space_.roomiest(brokers_[node].id); }

  [[nodiscard]] std::span<const Node> targets(const Piece& /*piece*/) const override { return receivers_; }
  [[nodiscard]] bool allows(const Piece& piece, Node to) override;
  [[nodiscard]] Disk* disk_for(const Piece& piece, Node to) override {
    return piece.is_at_home_on(to) ? nullptr : roomiest_disk(to);
  }
  void count(const Piece& piece, int32_t change) override;

  // Lets the moves so far finish, which frees their space. Returns whether a move had been refused for lack of space.
  bool finish_round();
  // Returns whether a finished round has moved a replica of the partition.
  [[nodiscard]] bool has_moved(size_t partition) const { return rounds_[partition] < round_; }
  [[nodiscard]] std::vector<Placement> placements();

 private:
  struct Broker {
    int32_t id = 0;
    size_t rack = 0;
    bool receives = false;
    std::span<Disk> disks;
  };

  ReplicaLocations locations_;
  DiskSpace space_;
  std::vector<Broker> brokers_;  // It has an element for each node.
  std::vector<Node> receivers_;
  std::vector<Piece> pieces_;
  // These two have an element for each piece.
  std::vector<Node> homes_;
  std::vector<Disk*> home_disks_;
  std::vector<size_t> starts_;  // It has the index of each partition's first piece, and the end.
  std::vector<size_t> rounds_;  // It has the round of each partition's copies, or SIZE_MAX.
  size_t round_ = 0;
  bool lacked_space_ = false;
};

}  // namespace pelton::cli
