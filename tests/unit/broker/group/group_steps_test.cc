// The long operations of a group coordinator stay within the work budget, and stay atomic for requests.
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tests/unit/broker/group/coordinator_fixture.h"

namespace pelton::broker::group::group_steps_test {
namespace {

constexpr size_t kMaxTombstones = WorkBudget::kMaxUnits / 8;
constexpr size_t kManyOffsets = 3 * kMaxTombstones;
constexpr size_t kLargeCommit = WorkBudget::kMaxUnits + 500;

class GroupStepsTest : public CoordinatorTest {
 protected:
  struct Commit {
    std::string group;
    std::vector<int16_t> errors;
    std::vector<OffsetCommitPartition> partitions;
    Done done;
  };

  // Commits `offset` for the first partitions of the topic "t".
  Done& begin_commit(std::string_view group, size_t count, int64_t offset = 1) {
    Commit& sent = commits.emplace_back(std::string(group), std::vector<int16_t>(count));
    for (size_t i = 0; i < count; ++i) {
      sent.partitions.push_back(
          {.topic = "t", .partition = static_cast<int32_t>(i), .offset = offset, .error_code = &sent.errors[i]});
    }
    const OffsetCommit request{.version = 9, .group_id = sent.group, .partitions = sent.partitions};
    EXPECT_EQ(coordinator->commit_offsets(request, sent.done), ErrorCode::kNone);
    return sent.done;
  }
  void store(std::string_view group, size_t count, int64_t offset = 1) {
    begin_commit(group, count, offset);
    environment.finish_work();
    commit();
    environment.finish_work();
  }
  [[nodiscard]] size_t stored() const {
    size_t count = 0;
    for (const auto& [group, by_topic] : coordinator->offsets().all()) count += by_topic.at("t").size();
    return count;
  }
  void expect_removal_in_steps() {
    for (int iteration = 0; stored() > 0; ++iteration) {
      ASSERT_LT(iteration, 100);
      const size_t before = stored();
      pass_ms(1);
      EXPECT_LE(before - stored(), kMaxTombstones);
    }
    commit();
  }
  // Records how many offsets a request sees that waits for the group now.
  void wait_for_group() {
    ASSERT_TRUE(coordinator->tasks().is_busy("g"));
    coordinator->tasks().wait(environment.budget(), "g",
                              coordinator::continue_with([this](ErrorCode) { seen.push_back(stored()); }));
  }

  std::deque<Commit> commits;
  std::vector<size_t> seen;
};

TEST_F(GroupStepsTest, ASweepCountsOffsetsInLargeAndInSmallGroups) {
  store("large", kManyOffsets);
  for (size_t i = 0; i < kManyOffsets / 100; ++i) store(std::to_string(i), 100);
  topics.erase("t");
  coordinator->topics_deleted();
  expect_removal_in_steps();
}

TEST_F(GroupStepsTest, ARequestWaitsUntilItsGroupIsDeleted) {
  store("g", kManyOffsets);
  Done deleted;
  coordinator->delete_group_and_state("g", deleted);
  EXPECT_GE(stored(), kManyOffsets - kMaxTombstones);
  wait_for_group();
  expect_removal_in_steps();
  environment.finish_work();
  EXPECT_EQ(deleted.result, ErrorCode::kNone);
  EXPECT_EQ(coordinator->find_group("g"), nullptr);
  EXPECT_EQ(seen, std::vector<size_t>{0});
  EXPECT_TRUE(coordinator->tasks().empty());
}

TEST_F(GroupStepsTest, AnInterruptedDeletionLeavesAllOffsetsOrNone) {
  store("g", kManyOffsets);
  Done deleted;
  coordinator->delete_group_and_state("g", deleted);
  while (stored() == kManyOffsets) environment.run_iteration();
  commit();
  ASSERT_GT(stored(), 0U) << "the deletion must still be in progress";
  runtime->unload(ErrorCode::kNotCoordinator);
  ASSERT_TRUE(runtime->start_loading());
  while (!runtime->load_slice(SIZE_MAX, nullptr)) continue;
  EXPECT_EQ(stored(), 0U);
}

TEST_F(GroupStepsTest, OffsetsAreDeletedInSteps) {
  store("g", kManyOffsets);
  int16_t error = -1;
  std::vector<OffsetDeletePartition> partitions(kManyOffsets, {.topic = "t", .error_code = &error});
  for (size_t i = 0; i < kManyOffsets; ++i) partitions[i].partition = static_cast<int32_t>(i);
  Done deleted;
  ASSERT_EQ(coordinator->delete_offsets("g", partitions, deleted), ErrorCode::kNone);
  EXPECT_GE(stored(), kManyOffsets - kMaxTombstones);
  expect_removal_in_steps();
  EXPECT_EQ(deleted.result, ErrorCode::kNone);
}

TEST_F(GroupStepsTest, UnloadingFailsTheTaskAndItsWaiters) {
  store("g", kManyOffsets);
  Done deleted;
  Done waiter;
  coordinator->delete_group_and_state("g", deleted);
  coordinator->tasks().wait(environment.budget(), "g", waiter);
  runtime->unload(ErrorCode::kNotCoordinator);
  environment.finish_work();
  EXPECT_EQ(deleted.result, ErrorCode::kNotCoordinator);
  EXPECT_EQ(waiter.result, ErrorCode::kNotCoordinator);
}

TEST_F(GroupStepsTest, ALargeCommitIsOneBatchThatIsReplayedAndLoadedInSteps) {
  const Done& done = begin_commit("g", kLargeCommit);
  wait_for_group();
  EXPECT_EQ(stored(), 0U);
  while (stored() == 0) environment.run_iteration();
  commit();
  EXPECT_EQ(done.result, ErrorCode::kNone);
  EXPECT_EQ(disk.batches.size(), 1U);
  environment.run_iteration();
  EXPECT_LT(stored(), kLargeCommit);
  environment.finish_work();
  EXPECT_EQ(seen, std::vector{kLargeCommit});
  EXPECT_NE(coordinator->committed_offsets().find("g", "t", static_cast<int32_t>(kLargeCommit - 1)), nullptr);
  EXPECT_EQ(coordinator->committed_offsets().last_position("g"), -1);
  EXPECT_TRUE(coordinator->type_is_committed("g"));

  runtime->unload(ErrorCode::kNotCoordinator);
  ASSERT_TRUE(runtime->start_loading());
  for (bool loaded = false; !loaded;) {
    const size_t before = stored();
    WorkStep step(environment.budget());
    loaded = runtime->load_slice(SIZE_MAX, &step);
    EXPECT_LE(stored() - before, WorkBudget::kMaxUnits);
  }
  EXPECT_EQ(stored(), kLargeCommit);
}

TEST_F(GroupStepsTest, ALargeCommitIsCheckedBuiltAndEncodedInSteps) {
  store("g", 1);
  const size_t count = 2 * WorkBudget::kMaxUnits;
  log->max_batch *= 2;
  const Done& done = begin_commit("g", count);
  size_t steps = 1;
  for (; stored() == 1 && !done.result; ++steps) environment.run_iteration();
  EXPECT_GE(steps, 6U) << "each of the three passes needs two budgets";
  environment.finish_work();
  commit();
  EXPECT_EQ(done.result, ErrorCode::kNone);
  EXPECT_EQ(stored(), count);
}

TEST_F(GroupStepsTest, ALargeCommitKeepsItsPlaceAmongOtherCommits) {
  const Done& large = begin_commit("g", kLargeCommit);
  const Done& before = begin_commit("before", 1);
  environment.finish_work();
  const Done& after = begin_commit("after", 1);
  commit();
  for (const Done* done : {&before, &large, &after}) EXPECT_EQ(done->result, ErrorCode::kNone);
  ASSERT_EQ(disk.batches.size(), 3U);
  EXPECT_EQ(coordinator->offsets().find("g", "t", 0)->record_offset, 1);
  EXPECT_EQ(coordinator->offsets().find("after", "t", 0)->record_offset, static_cast<int64_t>(kLargeCommit) + 1);
}

TEST_F(GroupStepsTest, ALargeCommitFitsIfItsCompressedBatchDoes) {
  RecordBuffer one;
  add_offset_commit(one, "g", "t", 0, {});
  const size_t max_batch = (one.payload_bytes() + 1) * kLargeCommit;  // The keys and values alone would fit.
  log->max_batch = max_batch;
  store("g", kLargeCommit);
  EXPECT_EQ(commits.back().done.result, ErrorCode::kUnknownServerError);
  EXPECT_EQ(stored(), 0U);

  write_options.codec = proto::Codec::kLz4;
  start();
  log->max_batch = max_batch;
  store("g", kLargeCommit);
  EXPECT_EQ(commits.back().done.result, ErrorCode::kNone);
  start();
  EXPECT_EQ(stored(), kLargeCommit);
}

TEST_F(GroupStepsTest, ASnapshotShowsNoLaterChange) {
  store("g", 3, 1);
  CommittedOffsets& offsets = coordinator->committed_offsets();
  CommittedOffsets::Snapshot opened;
  offsets.open(opened);
  auto read = [&](const CommittedOffsets::Snapshot* from) {
    std::map<int32_t, int64_t> values;
    auto note = [&](std::string_view, int32_t partition, const CommittedOffset& value) {
      EXPECT_TRUE(values.emplace(partition, value.offset).second);
    };
    OffsetCursor cursor;
    WorkStep step(environment.budget());
    EXPECT_TRUE(offsets.visit("g", from, cursor, step, note));
    return values;
  };
  const std::map<int32_t, int64_t> first{{0, 1}, {1, 1}, {2, 1}};
  store("g", 4, 2);
  EXPECT_EQ(read(&opened), first);
  EXPECT_EQ(read(nullptr), (std::map<int32_t, int64_t>{{0, 2}, {1, 2}, {2, 2}, {3, 2}}));
  ASSERT_EQ(coordinator->delete_group("g"), ErrorCode::kNone);
  commit();
  EXPECT_EQ(read(&opened), first);
  EXPECT_TRUE(read(nullptr).empty());
  start();
  EXPECT_FALSE(opened.is_open());
}

}  // namespace
}  // namespace pelton::broker::group::group_steps_test
