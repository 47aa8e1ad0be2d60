// Lowers an imbalance by moving pieces and by exchanging them. The result is a local minimum, since finding the best
// one is NP-hard. A sweep takes time in proportion to pieces times targets, and the number of sweeps is bounded.
#pragma once

#include <algorithm>
#include <span>
#include <vector>

#include "tools/cli/rules/balance.h"

namespace pelton::cli {

// Says where a kind of piece may go.
class PlacementRules {
 public:
  virtual ~PlacementRules() = default;
  [[nodiscard]] virtual std::span<const Node> targets(const Piece& piece) const = 0;
  [[nodiscard]] bool is_target(const Piece& piece, Node node) const {
    return std::ranges::count(targets(piece), node) > 0;
  }
  // `to` is one of the piece's targets. Only the piece's own partition and the disks may matter for the result.
  [[nodiscard]] virtual bool allows(const Piece& piece, Node to) = 0;
  // Returns Piece::copy for a move.
  [[nodiscard]] virtual Disk* disk_for(const Piece& /*piece*/, Node /*to*/) { return nullptr; }
  // Takes the piece's space, or with -1 releases it.
  virtual void count(const Piece& /*piece*/, int32_t /*change*/) {}
};

class BalanceSearch {
 public:
  // `balance` counts all of `pieces`.
  BalanceSearch(Balance& balance, PlacementRules& rules, std::span<Piece> pieces)
      : balance_(balance), rules_(rules), pieces_(pieces) {}

  // Moves a piece whatever that does to the imbalance. It uses the rules' disk unless `copy` is set.
  void move(Piece& piece, Node to, Disk* copy = nullptr);
  // Lowers the imbalance as far as it can.
  void improve(std::vector<Piece*> movable);
  // Does the same if that gains more than the rates' variation explains, and otherwise tries the pieces without
  // traffic. The trial is weaker than improve(), so it finds nothing in improve()'s result. Returns whether it has
  // moved a piece.
  bool improve_if_worthwhile(std::vector<Piece*> movable);

 private:
  using Pieces = std::vector<Piece*>;
  struct Step {
    Piece* piece;
    Node from;
    Disk* copy;
  };

  Balance::Gain try_descent(const Pieces& pieces, bool sampled);
  void finish(const Pieces& pieces);
  void descend_gradually(const Pieces& pieces);
  void descend(const Pieces& pieces);
  void shake(const Pieces& pieces);
  bool move_singly(const Pieces& pieces, double threshold);
  bool shorten_chains(const Pieces& pieces);
  bool exchange(const Pieces& pieces);
  bool exchange(Piece& piece, Node to, const Pieces& others);
  void place(Piece& piece, Node node, Disk* copy);
  void begin_trial();
  void undo_trial();

  Balance& balance_;
  PlacementRules& rules_;
  std::span<Piece> pieces_;
  std::vector<Step> steps_;  // These are the moves since begin_trial().
  double gain_ = 0;          // They have gained this much.
};

}  // namespace pelton::cli
