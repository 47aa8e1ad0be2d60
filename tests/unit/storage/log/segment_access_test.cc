// Enumerates the states of SegmentAccess. The expected values are conditions, so they do not repeat its table.
#include "storage/log/core/segment_access.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <cstddef>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

namespace pelton::storage {
namespace {

using enum Activity;

struct AccessState {
  // Each bit stands for a lasting activity.
  explicit AccessState(unsigned active) {
    for (size_t i = 0; i < SegmentAccess::kLasting; ++i) {
      if (((active >> i) & 1U) != 0) access.begin(static_cast<Activity>(i));
    }
  }
  [[nodiscard]] bool has(Activity activity) const { return access.is_active(activity); }

  Lifecycle life;
  SegmentAccess access{life};
};

constexpr unsigned kAccessStates = 1U << SegmentAccess::kLasting;

void expect_answers(const AccessState& state) {
  const bool running = !state.life.stopped() && !state.has(kCut);
  const bool whole = !state.has(kTruncation) && !state.has(kCut);
  const bool made = !state.has(kCreation);
  const bool in_place = !state.has(kSwitch);
  const bool named = in_place && !state.has(kRenames);
  const bool merged = !state.has(kSwap);
  const bool in_file = !state.has(kTail);
  const std::vector<std::pair<Activity, bool>> granted = {{kCreation, running && whole && made && named && merged},
                                                          {kTruncation, running && whole},
                                                          {kCut, running && made && in_place && in_file},
                                                          {kRenames, running && whole && named},
                                                          {kSwap, running && whole && merged && in_place},
                                                          {kSwitch, whole && made && named && merged},
                                                          {kTail, running && whole && made && in_place},
                                                          {kRead, whole},
                                                          {kUpdate, whole},
                                                          {kBookkeeping, running},
                                                          {kAppend, running && whole},
                                                          {kWrite, in_place},
                                                          {kSync, running && made},
                                                          {kDirectory, running && made && in_place},
                                                          {kWriteback, running && whole && in_place},
                                                          {kRetention, running && whole && in_place},
                                                          {kRetentionScan, running && whole && made && named},
                                                          {kCompaction, running && whole},
                                                          {kUpload, running && whole && made},
                                                          {kVerification, running && whole && named},
                                                          {kRepair, running && whole && named && merged && in_file},
                                                          {kCopy, whole && made && merged}};
  ASSERT_EQ(granted.size(), SegmentAccess::kActivities);
  for (const auto& [activity, expected] : granted) {
    EXPECT_EQ(state.access.may(activity), expected) << "activity " << int{std::to_underlying(activity)};
  }
  for (const Activity activity : {kRenames, kRetention, kRepair}) {
    EXPECT_EQ(state.access.ask(activity) == Access::kRefused, !running || !whole);
  }
  EXPECT_EQ(state.access.ask(kVerification) == Access::kRefused, !running);
}

TEST(SegmentAccess, AnswersEveryActivityInEveryState) {
  for (unsigned active = 0; active < kAccessStates; ++active) {
    SCOPED_TRACE(active);
    expect_answers(AccessState(active));
    AccessState failed(active);
    failed.life.fail({EIO});
    expect_answers(failed);
    AccessState closed(active);
    closed.life.close();
    expect_answers(closed);
  }
}

TEST(SegmentAccess, NothingElseChangesTheFilesDuringASwitch) {
  std::set<unsigned> reached{0};
  for (std::vector<unsigned> open{0}; !open.empty();) {
    const unsigned active = open.back();
    open.pop_back();
    const AccessState state(active);
    for (const Activity other : {kCreation, kCut, kRenames, kSwap}) {
      EXPECT_FALSE(state.has(kSwitch) && state.has(other)) << "state " << active;
    }
    for (size_t i = 0; i < SegmentAccess::kLasting; ++i) {
      const auto activity = static_cast<Activity>(i);
      const unsigned next = active ^ (1U << i);
      if ((state.has(activity) || state.access.may(activity)) && reached.insert(next).second) open.push_back(next);
    }
  }
  EXPECT_TRUE(reached.contains((1U << std::to_underlying(kSwitch)) | (1U << std::to_underlying(kTruncation))));
}

TEST(SegmentAccess, ReportsAnActivityThatBeginsWithoutAccess) {
  static int violations;
  violations = 0;
  invariant_observer = [](std::string_view) { ++violations; };
  AccessState state(0);
  state.access.begin(kSwitch);
  EXPECT_EQ(violations, 0);
  state.access.begin(kRenames);
  EXPECT_EQ(violations, 1);
  invariant_observer = nullptr;
}

TEST(SegmentAccess, ACutDoesNotCloseTheLog) {
  AccessState state(0);
  state.access.begin(kTruncation);
  state.access.begin(kCut);
  EXPECT_FALSE(state.life.closed());
  state.life.close();
  state.access.end(kCut);
  state.access.end(kTruncation);
  EXPECT_FALSE(state.access.may(kAppend));
}

}  // namespace
}  // namespace pelton::storage
