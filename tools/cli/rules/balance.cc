#include "tools/cli/rules/balance.h"

#include <algorithm>
#include <cmath>
#include <numeric>

namespace pelton::cli {
namespace {

// A broker's mean counts as at least this much, so that a trickle or a few records decide nothing.
constexpr Balance::Amounts kLeastMeans = {kLeastMeanRate, 16 << 20, 1};
// A plan is not made for a smaller gain than this share of the mean.
constexpr double kSlack = 0.05;
// If each rate varies by a fifth, their sum varies by at most this share, and rarely by more than this multiple of the
// root of their squares.
constexpr double kWorstNoise = 0.35;
constexpr double kLikelyNoise = 0.6;
// Another sample would place other busy pieces on a node, whose bytes and number differ by up to this multiple.
constexpr double kPlacementNoise = 1.5;
// It also shuffles some pieces, which changes the squares of the topics' counts by up to this much and a quarter
// of the number of busy pieces.
constexpr int64_t kTopicNoise = 6;

}  // namespace

Balance::Balance(std::span<const Piece> pieces, const std::vector<double>& capacities) : loads_(capacities.size()) {
  for (Node node = 0; node < nodes(); ++node) {
    if (capacities[node] > 0) receivers_.push_back(node);
  }
  const auto receivers = static_cast<double>(std::max<size_t>(receivers_.size(), 1));
  Amounts totals{};
  for (const Piece& piece : pieces) {
    if (piece.topic >= topic_weights_.size()) topic_weights_.resize(piece.topic + 1);
    if (piece.node != kNoNode && capacities[piece.node] == 0) continue;
    totals[kTraffic] += static_cast<double>(piece.rate);
    totals[kBytes] += static_cast<double>(piece.bytes);
    ++totals[kCount];
    ++topic_weights_[piece.topic];
  }
  for (size_t each = 0; each < kMeasures; ++each)
    scales_[each] = 1 / std::max(totals[each] / receivers, kLeastMeans[each]);
  for (double& weight : topic_weights_) weight = kTopicWeight * scales_[kCount] / std::max(weight / receivers, 1.0);
  // This is a tenth of the smallest gain in counts.
  least_price_ = kWeights[kCount] * scales_[kCount] * scales_[kCount] / 10;
  const double capacity = std::accumulate(capacities.begin(), capacities.end(), 0.0);
  for (Node node : receivers_) loads_[node][kBytes] = -totals[kBytes] * scales_[kBytes] * capacities[node] / capacity;
  topic_counts_.resize(topic_weights_.size() * nodes());
  for (const Piece& piece : pieces) count(piece, 1);
}

double Balance::gain(const Piece& piece, Node to) const {
  const Amounts amounts = amounts_of(piece);
  return cost(piece, amounts, piece.node, -1) + price(piece, piece.node) - cost(piece, amounts, to, 1) -
         price(piece, to);
}

void Balance::find_lowest_loads() {
  lowest_.fill(INFINITY);
  for (Node node : receivers_) {
    for (size_t each = 0; each < kMeasures; ++each) lowest_[each] = std::min(lowest_[each], loads_[node][each]);
  }
}

void Balance::count(const Piece& piece, int32_t change) {
  if (piece.node == kNoNode) return;
  const Amounts amounts = amounts_of(piece);
  for (size_t each = 0; each < kMeasures; ++each) loads_[piece.node][each] += change * amounts[each];
  topic_counts_[(piece.topic * nodes()) + piece.node] += change;
}

// The sample decides where the pieces with traffic go, so their bytes and their number are as uncertain as their rates.
Balance::Snapshot Balance::snapshot(std::span<const Piece> pieces) const {
  Snapshot snapshot;
  std::vector<Amounts> sums(nodes()), squares(nodes());
  for (const Piece& piece : pieces) {
    if (piece.rate == 0 || piece.node == kNoNode) continue;
    ++snapshot.busy_pieces;
    const Amounts amounts = amounts_of(piece);
    for (size_t each = 0; each < kMeasures; ++each) {
      sums[piece.node][each] += amounts[each];
      squares[piece.node][each] += amounts[each] * amounts[each];
    }
  }
  for (size_t each = 0; each < kMeasures; ++each) {
    for (Node node : receivers_) {
      const double root = std::sqrt(squares[node][each]);
      const double noise =
          each == kTraffic ? std::min(kWorstNoise * sums[node][each], kLikelyNoise * root) : kPlacementNoise * root;
      snapshot.levels[each].push_back({loads_[node][each], noise});
    }
    std::ranges::stable_sort(snapshot.levels[each], {}, &Snapshot::Level::load);
  }
  for (int64_t pieces_of_topic : topic_counts_) snapshot.topic_squares += pieces_of_topic * pieces_of_topic;
  return snapshot;
}

// The comparison is by rank, so that two brokers which only trade places gain nothing.
Balance::Gain Balance::compare(const Snapshot& before, const Snapshot& after, bool sampled) {
  if (after.topic_squares + (sampled ? kTopicNoise + (before.busy_pieces / 4) : 0) < before.topic_squares)
    return Gain::kClear;
  Gain gain = Gain::kSmall;
  for (size_t each = 0; each < kMeasures; ++each) {
    const std::vector<Snapshot::Level>& levels = before.levels[each];
    Snapshot::Level mean;
    for (const Snapshot::Level& level : levels) {
      mean.load += level.load / static_cast<double>(levels.size());
      mean.noise += level.noise / static_cast<double>(levels.size());
    }
    const double slack = each == kCount && !sampled ? 1e-9 : kSlack;
    for (size_t rank = 0; rank < levels.size(); ++rank) {
      const double gained =
          std::abs(levels[rank].load - mean.load) - std::abs(after.levels[each][rank].load - mean.load);
      if (gained <= slack) continue;
      // A node without any busy piece gains by one under every sample.
      const double own = levels[rank].noise;
      if (!sampled || own == 0 || gained > std::max(own, mean.noise)) return Gain::kClear;
      if (each == kTraffic) gain = Gain::kUncertain;
    }
  }
  return gain;
}

}  // namespace pelton::cli
