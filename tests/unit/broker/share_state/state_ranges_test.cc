// Compares StateRanges with a model that has one entry for each offset.
#include "broker/coordinator/share_state/state_ranges.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <utility>
#include <vector>

namespace pelton::broker::share_state::ranges_test {
namespace {

using share::DeliveryState;
using share::StateBatch;
using Model = std::map<int64_t, std::pair<int16_t, DeliveryState>>;

std::vector<StateBatch> batches_of(const Model& model) {
  std::vector<StateBatch> batches;
  for (const auto& [offset, rank] : model) {
    if (!batches.empty() && batches.back().last_offset + 1 == offset && model.at(offset - 1) == rank) {
      batches.back().last_offset = offset;
    } else {
      batches.push_back({offset, offset, rank.second, rank.first});
    }
  }
  return batches;
}

TEST(StateRanges, EqualsAModelOfSingleOffsets) {
  std::mt19937 random(1);
  const auto below = [&](int bound) { return static_cast<int>(random() % static_cast<unsigned>(bound)); };
  for (int run = 0; run < 200; ++run) {
    StateRanges ranges;
    Model model;
    int64_t start = -1;
    for (int write = 0; write < 25; ++write) {
      std::vector<StateBatch> batches(static_cast<size_t>(below(5)));
      for (StateBatch& batch : batches) {
        const int64_t first = below(60);
        batch = {first, first + below(below(2) == 0 ? 3 : 20), static_cast<DeliveryState>(below(5)),
                 static_cast<int16_t>(below(3) + write / 8)};
        for (int64_t offset = first; offset <= batch.last_offset; ++offset) {
          model[offset] = std::max(model[offset], {batch.delivery_count, batch.state});
        }
      }
      start += below(3);
      model.erase(model.begin(), model.lower_bound(start));
      ranges.merge(batches, start);
      ASSERT_EQ(ranges.batches(), batches_of(model)) << "run " << run << ", write " << write;
    }
  }
}

TEST(StateRanges, IgnoresImpossibleBatchesAndHandlesTheLargestOffset) {
  const StateBatch widest{0, INT64_MAX - 1, DeliveryState::kAvailable, 1};
  const std::vector<StateBatch> batches{widest,
                                        {5, 4, DeliveryState::kArchived, 2},
                                        {-1, 4, DeliveryState::kArchived, 2},
                                        {0, INT64_MAX, DeliveryState::kArchived, 2},
                                        {0, 4, static_cast<DeliveryState>(5), 2}};
  StateRanges ranges;
  ranges.merge(batches, -1);
  EXPECT_EQ(ranges.batches(), std::vector{widest});
  ranges.merge({}, INT64_MAX);
  EXPECT_EQ(ranges.size(), 0U);
}

}  // namespace
}  // namespace pelton::broker::share_state::ranges_test
