#include "tools/cli/rules/balance_search.h"

#include <algorithm>
#include <functional>
#include <map>
#include <random>
#include <utility>

namespace pelton::cli {
namespace {

// The sweeps demand less and less gain for each byte, so the most rewarding moves come first.
constexpr double kFirstThreshold = 16;
constexpr double kThresholdStep = 3;
constexpr int kThresholdSweeps = 12;
// The final sweeps visit at most about this many pairs of a piece and a node.
constexpr size_t kMaxVisits = 400'000'000;
constexpr size_t kMaxFinalSweeps = 200;
// Exchanges matter where single pieces are large, so they are tried only among the heaviest pieces of each node.
constexpr size_t kMaxExchangedPieces = 1000;
constexpr size_t kMaxExchangedPerNode = 64;
// A small cluster has many poor local minima, which random moves followed by a descent can leave.
constexpr size_t kShakenVisits = 12'000;
constexpr size_t kMaxShakes = 100;
constexpr int kMovesPerShake = 3;

std::vector<Piece*> without_traffic(std::vector<Piece*> pieces) {
  std::erase_if(pieces, [](const Piece* piece) { return piece->rate > 0; });
  return pieces;
}

}  // namespace

void BalanceSearch::improve(Pieces movable) {
  // Among equal gains, the smallest piece moves.
  std::ranges::stable_sort(movable, {}, &Piece::bytes);
  descend_gradually(movable);
  finish(movable);
}

bool BalanceSearch::improve_if_worthwhile(Pieces movable) {
  std::ranges::stable_sort(movable, {}, &Piece::bytes);
  const Pieces idle = without_traffic(movable);
  const Balance::Gain gain = idle.size() < movable.size() ? try_descent(movable, true) : Balance::Gain::kSmall;
  if (gain != Balance::Gain::kClear && try_descent(idle, false) != Balance::Gain::kClear) return false;
  // A plan that is made anyway takes an uncertain gain along, which the next sample could turn into a clear one.
  if (gain == Balance::Gain::kUncertain) descend_gradually(movable);
  finish(gain == Balance::Gain::kSmall ? idle : movable);
  return true;
}

// Keeps the moves only if their gain is clear.
Balance::Gain BalanceSearch::try_descent(const Pieces& pieces, bool sampled) {
  const Balance::Snapshot before = balance_.snapshot(pieces_);
  begin_trial();
  balance_.set_reluctant(true);
  descend_gradually(pieces);
  balance_.set_reluctant(false);
  const Balance::Gain gain = Balance::compare(before, balance_.snapshot(pieces_), sampled);
  if (gain != Balance::Gain::kClear) undo_trial();
  return gain;
}

void BalanceSearch::finish(const Pieces& pieces) {
  if (pieces.empty()) return;
  descend(pieces);
  shake(pieces);
  // The heaviest of the idle pieces are other candidates for exchanges.
  if (const Pieces idle = without_traffic(pieces); idle.size() < pieces.size()) descend(idle);
}

void BalanceSearch::descend_gradually(const Pieces& pieces) {
  double threshold = kFirstThreshold;
  for (int i = 0; i < kThresholdSweeps; ++i, threshold /= kThresholdStep) move_singly(pieces, threshold);
  descend(pieces);
}

void BalanceSearch::descend(const Pieces& pieces) {
  if (pieces.empty()) return;
  const size_t sweeps = std::clamp<size_t>(kMaxVisits / (pieces.size() * balance_.nodes()), 4, kMaxFinalSweeps);
  for (size_t i = 0; i < sweeps; ++i) {
    if (!move_singly(pieces, 0) && !shorten_chains(pieces) && !exchange(pieces)) return;
  }
}

void BalanceSearch::shake(const Pieces& pieces) {
  std::minstd_rand random;  // NOLINT(cert-msc32-c,cert-msc51-cpp): The same input must give the same plan.
  for (size_t left = std::min(kShakenVisits / (pieces.size() * balance_.nodes()), kMaxShakes); left > 0; --left) {
    begin_trial();
    for (int i = 0; i < kMovesPerShake; ++i) {
      Piece& piece = *pieces[random() % pieces.size()];
      const std::span<const Node> targets = rules_.targets(piece);
      const Node to = targets[random() % targets.size()];
      if (to != piece.node && rules_.allows(piece, to)) move(piece, to);
    }
    descend(pieces);
    if (gain_ <= balance_.least_gain()) undo_trial();
  }
}

bool BalanceSearch::move_singly(const Pieces& pieces, double threshold) {
  bool moved = false;
  balance_.find_lowest_loads();
  for (Piece* piece : pieces) {
    const Balance::Amounts amounts = balance_.amounts_of(*piece);
    const double floor = balance_.least_gain() + (threshold * (amounts[Balance::kBytes] + amounts[Balance::kCount]));
    const Node to = balance_.best_target(*piece, rules_.targets(*piece), floor, [&](Node node) {
      return rules_.is_target(*piece, node) && rules_.allows(*piece, node);
    });
    if (to == kNoNode) continue;
    move(*piece, to);
    moved = true;
  }
  return moved;
}

// If a node both loses and receives a piece of one topic, it may keep its own instead, which saves a copy.
bool BalanceSearch::shorten_chains(const Pieces& pieces) {
  std::map<std::pair<Node, size_t>, Pieces> arrivals;
  for (Piece* piece : pieces) {
    if (piece->is_at_home_on(piece->node)) continue;
    Pieces& list = arrivals[{piece->node, piece->topic}];
    if (list.size() < kMaxExchangedPerNode) list.push_back(piece);
  }
  bool exchanged = false;
  for (Piece* piece : pieces) {
    for (Node home : piece->homes) {
      if (piece->is_at_home_on(piece->node)) break;
      const auto found = arrivals.find({home, piece->topic});
      if (found != arrivals.end() && rules_.is_target(*piece, home)) exchanged |= exchange(*piece, home, found->second);
    }
  }
  return exchanged;
}

bool BalanceSearch::exchange(const Pieces& pieces) {
  std::vector<Pieces> heaviest(balance_.nodes());
  for (Piece* piece : pieces) heaviest[piece->node].push_back(piece);
  const size_t limit = std::clamp<size_t>(kMaxExchangedPieces / heaviest.size(), 1, kMaxExchangedPerNode);
  for (Pieces& list : heaviest) {
    std::ranges::stable_sort(list, std::greater(), [&](const Piece* piece) {
      const Balance::Amounts amounts = balance_.amounts_of(*piece);
      return amounts[Balance::kTraffic] + amounts[Balance::kBytes];
    });
    list.resize(std::min(list.size(), limit));
  }
  bool exchanged = false;
  for (Node from = 0; from < heaviest.size(); ++from) {
    for (Piece* piece : heaviest[from]) {
      for (Node to : rules_.targets(*piece)) {
        if (to > from && piece->node == from) exchanged |= exchange(*piece, to, heaviest[to]);
      }
    }
  }
  return exchanged;
}

// Exchanges the piece for the best of `others` that are still on `to`, if that is a gain.
bool BalanceSearch::exchange(Piece& piece, Node to, const Pieces& others) {
  if (!rules_.allows(piece, to)) return false;
  const Node from = piece.node;
  double floor = balance_.least_gain() - balance_.gain(piece, to);
  Piece* best = nullptr;
  Piece moved = piece;
  moved.node = to;
  balance_.count(piece, -1);
  balance_.count(moved, 1);
  for (Piece* other : others) {
    if (other->node != to || other->partition == piece.partition) continue;
    const double gain = balance_.gain(*other, from);
    if (gain <= floor || !rules_.is_target(*other, from) || !rules_.allows(*other, from)) continue;
    floor = gain;
    best = other;
  }
  balance_.count(moved, -1);
  balance_.count(piece, 1);
  if (best == nullptr) return false;
  move(piece, to);
  move(*best, from);
  return true;
}

void BalanceSearch::move(Piece& piece, Node to, Disk* copy) {
  steps_.push_back({&piece, piece.node, piece.copy});
  gain_ += balance_.gain(piece, to);
  place(piece, to, copy != nullptr ? copy : rules_.disk_for(piece, to));
}

void BalanceSearch::place(Piece& piece, Node node, Disk* copy) {
  balance_.count(piece, -1);
  rules_.count(piece, -1);
  piece.node = node;
  piece.copy = copy;
  balance_.count(piece, 1);
  rules_.count(piece, 1);
}

void BalanceSearch::begin_trial() {
  steps_.clear();
  gain_ = 0;
}

void BalanceSearch::undo_trial() {
  for (; !steps_.empty(); steps_.pop_back()) place(*steps_.back().piece, steps_.back().from, steps_.back().copy);
}

}  // namespace pelton::cli
