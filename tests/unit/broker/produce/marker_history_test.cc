// Tests which markers a leader recognizes as committed, and which it forgets.
#include "broker/data/produce/marker_history.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace pelton::broker::marker_history_test {
namespace {

using coordinator::Marker;

constexpr auto kCapacity = static_cast<int64_t>(MarkerHistory::kCapacity);

Marker marker(int64_t producer_id, int32_t coordinator_epoch, int64_t sequence, bool repeated = false) {
  return {.producer_id = producer_id,
          .coordinator_epoch = coordinator_epoch,
          .repeated = repeated,
          .leader_epoch = 0,
          .sequence = sequence};
}

TEST(MarkerHistory, AMarkerCoversTheEarlierOnesOfItsProducer) {
  MarkerHistory history;
  history.add({}, 0, marker(7, 3, 10));
  history.add({}, 0, marker(7, 3, 9));
  EXPECT_TRUE(history.covers({}, 0, marker(7, 3, 10, true)));
  EXPECT_TRUE(history.covers({}, 0, marker(7, 3, 2)));
  EXPECT_TRUE(history.covers({}, 0, marker(7, 2, 99)));
  EXPECT_FALSE(history.covers({}, 0, marker(7, 3, 11)));
  EXPECT_FALSE(history.covers({}, 0, marker(7, 4, 1)));
}

TEST(MarkerHistory, ProducersPartitionsAndLeaderEpochsAreSeparate) {
  MarkerHistory history;
  Marker committed = marker(7, 3, 10);
  history.add({}, 0, committed);
  EXPECT_FALSE(history.covers({}, 0, marker(8, 3, 10)));
  EXPECT_FALSE(history.covers({}, 1, committed));
  ++committed.leader_epoch;
  EXPECT_FALSE(history.covers({}, 0, committed));
}

TEST(MarkerHistory, OnlyRepetitionsDisplaceARepetition) {
  MarkerHistory history;
  history.add({}, 0, marker(0, 3, 10, true));
  for (int64_t id = 1; id <= 3 * kCapacity; ++id) history.add({}, 0, marker(id, 3, 10));
  EXPECT_FALSE(history.covers({}, 0, marker(1, 3, 10)));
  for (int64_t id = 1; id <= kCapacity; ++id) history.add({}, 0, marker(id, 3, 11, true));
  EXPECT_TRUE(history.covers({}, 0, marker(0, 3, 10)));
  for (int64_t id = 1; id <= kCapacity; ++id) history.add({}, 1, marker(id, 3, 11, true));
  EXPECT_FALSE(history.covers({}, 0, marker(0, 3, 10)));
}

}  // namespace
}  // namespace pelton::broker::marker_history_test
