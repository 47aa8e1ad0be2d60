// Measures how evenly pieces of load are spread over brokers. A piece is a replica or a leadership.
//
// The imbalance is a weighted sum of squares over the brokers, of their traffic, their bytes, their pieces of each
// topic and all their pieces, each relative to its mean. The weights put the goals in that order. A piece that is away
// from home adds a price for its copy, so a move happens only if it is worth its bytes.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace pelton::cli {

using Node = size_t;  // Numbers the brokers from 0.
inline constexpr Node kNoNode = SIZE_MAX;
// A broker's mean traffic counts as at least this many bytes per second.
inline constexpr double kLeastMeanRate = 16 << 10;

struct Disk;

struct Piece {
  size_t partition = 0;  // It is an index into ClusterState::partitions.
  size_t topic = 0;      // Numbers the topics from 0.
  uint64_t rate = 0;
  uint64_t bytes = 0;
  std::span<const Node> homes{};  // The partition's pieces were on these nodes before the plan.
  Node node = kNoNode;
  Disk* copy = nullptr;  // It is set if the plan copies a replica.

  [[nodiscard]] bool is_at_home_on(Node other) const { return std::ranges::find(homes, other) != homes.end(); }
};

class Balance {
 public:
  enum Measure : uint8_t { kTraffic, kBytes, kCount, kMeasures };
  using Amounts = std::array<double, kMeasures>;

  // `capacities` has an element for each node. A node's share of the bytes is in proportion to it, and a node with 0 is
  // to receive nothing. Pieces on kNoNode count for the means.
  Balance(std::span<const Piece> pieces, const std::vector<double>& capacities);

  // Returns by how much the move lowers the imbalance.
  [[nodiscard]] double gain(const Piece& piece, Node to) const;
  // Returns the first of the targets with the highest gain above `floor` that `allows` accepts, or kNoNode.
  template <class Allows>
  [[nodiscard]] Node best_target(const Piece& piece, std::span<const Node> targets, double floor, Allows allows) const {
    const Amounts amounts = amounts_of(piece);
    const double saved = cost(piece, amounts, piece.node, -1) + price(piece, piece.node);
    // Most pieces gain nothing even on a node with the lowest of each load, unless it is a home.
    if (saved - cost(piece, amounts, lowest_, 0, 1) - price(piece, kAway) <= floor) targets = piece.homes;
    Node best = kNoNode;
    for (Node node : targets) {
      double gained = saved - cost(piece, amounts, node, 1);
      if (gained > floor) gained -= price(piece, node);
      if (gained <= floor || node == piece.node || node == kNoNode || !allows(node)) continue;
      floor = gained;
      best = node;
    }
    return best;
  }
  // Call this before each series of best_target(), which may otherwise miss a move.
  void find_lowest_loads();
  // Adds the piece to its node's loads, or with -1 takes it away.
  void count(const Piece& piece, int32_t change);
  // A reluctant balance overstates the price of copies.
  void set_reluctant(bool reluctant) { copy_price_ = reluctant ? 1.5 * kCopyPrice : kCopyPrice; }

  [[nodiscard]] Amounts amounts_of(const Piece& piece) const {
    return {static_cast<double>(piece.rate) * scales_[kTraffic], static_cast<double>(piece.bytes) * scales_[kBytes],
            scales_[kCount]};
  }
  // A smaller gain is a rounding error.
  [[nodiscard]] double least_gain() const { return least_price_ / 1000; }
  [[nodiscard]] size_t nodes() const { return loads_.size(); }

  // What a later state is compared with, to see whether the moves between them are worth making.
  struct Snapshot {
    struct Level {
      double load = 0;
      double noise = 0;  // The load may be this far off only because the sampled rates vary.
    };
    std::array<std::vector<Level>, kMeasures> levels;  // Each is sorted by load.
    int64_t topic_squares = 0;
    int64_t busy_pieces = 0;
  };
  [[nodiscard]] Snapshot snapshot(std::span<const Piece> pieces) const;
  enum class Gain : uint8_t {
    kSmall,
    kUncertain,  // Another sample of the same load could take it back.
    kClear,
  };
  // Returns the largest gain of a goal. If no piece with traffic has moved, `sampled` is false.
  [[nodiscard]] static Gain compare(const Snapshot& before, const Snapshot& after, bool sampled);

 private:
  static constexpr Node kAway = kNoNode - 1;  // It is the home of no piece.
  static constexpr Amounts kWeights = {8, 1, 0.05};
  static constexpr double kTopicWeight = 0.15;
  // A replica moves for its bytes alone only between brokers that differ by this share of the mean.
  static constexpr double kCopyPrice = 0.07;

  // Returns what the piece adds to the imbalance on `node`. `sign` is -1 if the loads include it there, and
  // otherwise 1.
  [[nodiscard]] double cost(const Piece& piece, const Amounts& amounts, Node node, double sign) const {
    if (node == kNoNode) return 0;
    return cost(piece, amounts, loads_[node], topic_counts_[(piece.topic * nodes()) + node], sign);
  }
  [[nodiscard]] double cost(const Piece& piece, const Amounts& amounts, const Amounts& load, double topic_count,
                            double sign) const {
    auto term = [&](Measure each) {
      return kWeights[each] * amounts[each] * (load[each] + (sign * amounts[each] / 2));
    };
    return term(kTraffic) + term(kBytes) + term(kCount) + (topic_weights_[piece.topic] * (topic_count + (sign / 2)));
  }
  [[nodiscard]] double price(const Piece& piece, Node node) const {
    return piece.is_at_home_on(node) ? 0 : least_price_ + (copy_price_ * amounts_of(piece)[kBytes]);
  }

  Amounts scales_{};            // They turn a rate, a size and one piece into shares of a node's mean.
  std::vector<Amounts> loads_;  // A node's share of the bytes is subtracted.
  Amounts lowest_{};
  std::vector<Node> receivers_;
  std::vector<int32_t> topic_counts_;  // It has a row of nodes for each topic.
  std::vector<double> topic_weights_;
  double least_price_ = 0;
  double copy_price_ = kCopyPrice;
};

}  // namespace pelton::cli
