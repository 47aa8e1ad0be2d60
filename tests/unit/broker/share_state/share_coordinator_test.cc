// Runs a share coordinator on the real runtime, with a log in memory.
#include "broker/coordinator/share_state/share_coordinator.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/coordinator/share_state/state_key.h"
#include "tests/unit/broker/coordinator/fakes.h"

namespace pelton::broker::share_state::coordinator_test {
namespace {

using proto::ErrorCode;
using share::ShareKey;
using share::ShareState;
using share::StateBatch;
using share::StateResult;
using enum share::DeliveryState;
using enum share::StateOperation;

constexpr Uuid kJobs{{1}};
constexpr Uuid kMail{{2}};
constexpr int32_t kIntervalMs = 1'000;

class ShareCoordinatorTest : public testing::Test,
                             public coordinator::CoordinatorHost,
                             public coordinator::StateMachineFactory,
                             public StateContext {
 protected:
  using Contents = std::map<ShareKey, std::tuple<int32_t, int32_t, int64_t, int32_t, std::vector<StateBatch>>>;

  ShareCoordinatorTest() { load(); }

  void wants_flush(coordinator::CoordinatorPartition& /*partition*/) override {}
  void wants_reload(coordinator::CoordinatorPartition& /*partition*/) override {}
  std::unique_ptr<coordinator::StateMachine> make(coordinator::RecordWriter& writer) override {
    return std::make_unique<ShareCoordinator>(*this, environment, writer, memory);
  }
  [[nodiscard]] const ShareStateConfig& config() const override { return settings; }
  [[nodiscard]] int32_t partition_count(Uuid topic_id) const override { return topics.contains(topic_id) ? 4 : 0; }
  void prune(int32_t /*index*/, int64_t offset) override {
    EXPECT_LE(offset, disk.next_offset);
    disk.start_offset = std::max(disk.start_offset, offset);
  }

  // Replaces the coordinator as a crash would: records that are not committed are lost.
  void load() {
    runtime.reset();
    EXPECT_EQ(memory.used(), 0U);
    auto fresh = std::make_unique<coordinator::FakeLog>(disk);
    log = fresh.get();
    runtime.emplace(*this, environment, *this, std::move(fresh), coordinator::WriteOptions{.timeout_ms = INT32_MAX});
    runtime->start_loading();
    for (size_t budget = SIZE_MAX; !runtime->load_slice(budget);) budget = SIZE_MAX;
    EXPECT_EQ(runtime->passed_over(), 0U);
  }
  void commit() {
    runtime->flush();
    log->commit();
  }
  void advance(int64_t ms) { environment.advance_to(environment.now_ns() + static_cast<uint64_t>(ms) * 1'000'000); }
  void idle(int intervals) {
    for (int i = 0; i < intervals; ++i) {
      advance(kIntervalMs + 1);
      commit();
    }
  }
  ShareCoordinator& machine() { return static_cast<ShareCoordinator&>(runtime->machine()); }

  std::shared_ptr<std::optional<StateResult>> begin(share::StateOperation operation, const ShareKey& at,
                                                    ShareState state = {}) {
    auto result = std::make_shared<std::optional<StateResult>>();
    machine().submit({operation, at, std::move(state)},
                     [result](StateResult outcome) { *result = std::move(outcome); });
    return result;
  }
  StateResult run(share::StateOperation operation, const ShareKey& at, ShareState state = {}) {
    auto result = begin(operation, at, std::move(state));
    commit();
    return result->value_or(StateResult{ErrorCode::kRequestTimedOut});
  }
  Contents contents() {
    Contents all;
    for (const auto& [at, stored] : machine().table().states()) {
      all[at] = {stored.state_epoch, stored.leader_epoch, stored.start_offset, stored.delivery_complete_count,
                 stored.ranges.batches()};
    }
    return all;
  }

  const ShareKey key{"workers", kJobs, 0};
  ShareStateConfig settings{
      .updates_per_snapshot = 3, .cold_snapshot_interval_ms = kIntervalMs, .prune_interval_ms = kIntervalMs};
  std::set<Uuid> topics{kJobs, kMail};
  MemoryGauge memory{size_t{4} << 20};
  coordinator::ManualEnvironment environment;
  coordinator::Disk disk;
  coordinator::FakeLog* log = nullptr;
  std::optional<coordinator::CoordinatorPartition> runtime;
};

std::vector<StateBatch> every_other_offset(int64_t first, size_t count) {
  std::vector<StateBatch> batches;
  for (int64_t offset = first; batches.size() < count; offset += 2) {
    batches.push_back({offset, offset, kAcknowledged, 1});
  }
  return batches;
}

TEST_F(ShareCoordinatorTest, ResultsWaitForTheCommit) {
  run(kInitialize, key);
  auto write = begin(kWrite, key, {.start_offset = 7});
  auto summary = begin(kSummary, key);
  runtime->flush();
  EXPECT_FALSE(*write || *summary);
  log->fail(ErrorCode::kNotLeaderOrFollower);
  EXPECT_EQ((*write)->error, ErrorCode::kNotCoordinator);
  EXPECT_EQ((*summary)->error, ErrorCode::kNotCoordinator);
  load();
  // A deposed coordinator cannot commit, so it must not serve a read from its memory alone.
  auto read = begin(kRead, key);
  EXPECT_FALSE(*read);
  commit();
  EXPECT_EQ((*read)->state.start_offset, -1);
}

TEST_F(ShareCoordinatorTest, EpochsFenceAlsoAfterPruningAndALoad) {
  EXPECT_EQ(run(kRead, key).error, ErrorCode::kInvalidRequest);
  EXPECT_EQ(run(kWrite, key).error, ErrorCode::kInvalidRequest);
  run(kInitialize, key, {.state_epoch = 1});
  run(kRead, key, {.leader_epoch = 5});
  run(kWrite, key, {1, 5, 3, 1, {{4, 4, kAcknowledged, 1}}});
  run(kInitialize, key, {.state_epoch = 2, .start_offset = 1});
  idle(1);
  EXPECT_EQ(disk.start_offset, 3);
  load();
  EXPECT_EQ(run(kRead, key, {.leader_epoch = 4}).error, ErrorCode::kFencedLeaderEpoch);
  EXPECT_EQ(run(kWrite, key, {2, 4, 9}).error, ErrorCode::kFencedLeaderEpoch);
  EXPECT_EQ(run(kWrite, key, {1, 5, 9}).error, ErrorCode::kFencedStateEpoch);
  EXPECT_EQ(run(kWrite, key, {3, 5, 9}).error, ErrorCode::kFencedStateEpoch);
  EXPECT_EQ(run(kInitialize, key, {.state_epoch = 1}).error, ErrorCode::kFencedStateEpoch);
  EXPECT_EQ(contents(), (Contents{{key, {2, 5, 1, 0, {}}}}));
}

TEST_F(ShareCoordinatorTest, ALateWriteUndoesNothing) {
  run(kInitialize, key);
  run(kWrite, key, {0, 0, 10, 2, {{12, 13, kAcknowledged, 2}}});
  EXPECT_EQ(run(kWrite, key, {0, 0, 5, 9, {{5, 13, kAvailable, 1}}}).error, ErrorCode::kNone);
  run(kWrite, key, {0, 0, 10, 1});
  EXPECT_EQ(contents(), (Contents{{key, {0, 0, 10, 2, {{10, 11, kAvailable, 1}, {12, 13, kAcknowledged, 2}}}}}));
}

TEST_F(ShareCoordinatorTest, AnUpdateHoldsOnlyItsRanges) {
  run(kInitialize, key);
  run(kWrite, key, {.start_offset = 0, .batches = every_other_offset(1, 1'000)});
  run(kWrite, key, {.start_offset = 0, .batches = every_other_offset(2, 1)});
  EXPECT_LT(disk.batches.back().size(), 200U);
}

TEST_F(ShareCoordinatorTest, PruningWaitsForTheCommitOfTheSnapshot) {
  run(kInitialize, key, {.start_offset = 5});
  begin(kDelete, key);
  runtime->flush();
  advance(kIntervalMs + 1);
  load();
  EXPECT_EQ(disk.start_offset, 0);
  EXPECT_EQ(run(kSummary, key).state.start_offset, 5);
}

TEST_F(ShareCoordinatorTest, PruningKeepsTheSnapshotAfterAClientsWriteIsRolledBack) {
  proto::BatchBuilder builder;
  builder.append(0, as_bytes("key"), std::nullopt);
  std::vector<uint8_t> foreign;
  ASSERT_TRUE(builder.build(foreign));
  ASSERT_EQ(log->append(foreign, 0, 0), ErrorCode::kNone);
  begin(kInitialize, key, {.start_offset = 5});
  runtime->flush();
  log->errors_are_temporary = true;
  log->fail(ErrorCode::kKafkaStorageError);
  advance(kIntervalMs / 2);
  commit();
  idle(1);
  load();
  EXPECT_EQ(run(kSummary, key).state.start_offset, 5);
}

TEST_F(ShareCoordinatorTest, CallsDoNotWaitForAPartitionThatCannotCommit) {
  const ShareKey idle_key{"workers", kJobs, 1};
  run(kInitialize, key);
  run(kInitialize, idle_key);
  begin(kWrite, key, {.start_offset = 1});
  runtime->flush();
  advance(INT32_MAX);
  const auto error_of = [](const auto& result) {
    return result->value_or(StateResult{ErrorCode::kRequestTimedOut}).error;
  };
  EXPECT_EQ(error_of(begin(kWrite, idle_key)), ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(error_of(begin(kSummary, key)), ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(error_of(begin(kSummary, idle_key)), ErrorCode::kNone);
  commit();
  EXPECT_EQ(run(kWrite, key).error, ErrorCode::kNone);
}

TEST_F(ShareCoordinatorTest, IdleStateDoesNotHoldTheLogAndThenStopsWriting) {
  run(kInitialize, {"idle", kMail, 0});
  run(kInitialize, key);
  for (int64_t start = 0; start < 10; ++start) run(kWrite, key, {.start_offset = start});
  idle(3);
  EXPECT_EQ(disk.next_offset - disk.start_offset, 2);
  const int64_t end = disk.next_offset;
  const Contents before = contents();
  load();
  idle(3);
  EXPECT_EQ(disk.next_offset, end);
  EXPECT_EQ(contents(), before);
}

TEST_F(ShareCoordinatorTest, RemovesTheStateOfDeletedTopics) {
  for (int group = 0; group < 1'000; ++group) begin(kInitialize, {std::to_string(group), kMail, 0});
  run(kInitialize, key);
  topics.erase(kMail);
  machine().on_topic_deleted(kMail);
  for (int step = 0; step < 20; ++step) advance(2);
  commit();
  // The second topic is deleted while no coordinator is loaded.
  topics.erase(kJobs);
  load();
  EXPECT_EQ(contents().size(), 1U);
  EXPECT_EQ(run(kRead, key).error, ErrorCode::kUnknownTopicOrPartition);
  idle(2);
  EXPECT_TRUE(contents().empty());
  EXPECT_EQ(disk.start_offset, disk.next_offset);
}

TEST_F(ShareCoordinatorTest, LimitsRejectOnlyGrowth) {
  const ShareKey second{"workers", kJobs, 1};
  run(kInitialize, key);
  run(kInitialize, second);
  ASSERT_EQ(run(kWrite, key, {.batches = every_other_offset(1, kMaxRanges)}).error, ErrorCode::kNone);
  EXPECT_EQ(run(kWrite, key, {.batches = every_other_offset(100'000, 1)}).error, ErrorCode::kInvalidRequest);
  EXPECT_EQ(run(kWrite, second, {.batches = every_other_offset(1, kMaxRanges)}).error,
            ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(run(kWrite, second, {.batches = every_other_offset(1, 20'000)}).error, ErrorCode::kNone);
  EXPECT_EQ(run(kInitialize, {"new", kJobs, 0}).error, ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(run(kWrite, key, {.start_offset = 2, .batches = every_other_offset(100'000, 1)}).error, ErrorCode::kNone);
  EXPECT_EQ(run(kWrite, key, {.batches = {{9, 8, kArchived, 1}}}).error, ErrorCode::kInvalidRequest);
}

TEST_F(ShareCoordinatorTest, WritesGoOnIfTheSnapshotExceedsTheBatchSize) {
  log->max_batch = 400;
  run(kInitialize, key);
  for (int64_t first = 0; first < 200; first += 20) {
    ASSERT_EQ(run(kWrite, key, {.batches = every_other_offset(first, 10)}).error, ErrorCode::kNone);
  }
  idle(3);
  load();
  EXPECT_EQ(run(kRead, key).state.batches, every_other_offset(0, 100));
}

// A power loss can restore any earlier log start offset, because raising it is not synced.
TEST_F(ShareCoordinatorTest, ALoadGivesTheCommittedStateFromAnyLogStart) {
  std::mt19937 random(2);
  const auto below = [&](int64_t bound) { return static_cast<int32_t>(random() % static_cast<uint64_t>(bound)); };
  Contents committed;
  for (int step = 0; step < 3'000; ++step) {
    const ShareKey at{below(2) == 0 ? "a" : "b", kJobs, below(2)};
    const int32_t epoch = step / 100 + below(2);
    const int64_t first = step / 10 + below(30);
    const int choice = below(100);
    if (choice < 45) {
      const StateBatch batch{first, first + below(5), static_cast<share::DeliveryState>(below(5)),
                             static_cast<int16_t>(below(4))};
      const StoredState* stored = machine().table().find(at);
      begin(kWrite, at, {stored != nullptr ? stored->state_epoch : 0, epoch, step / 10 - below(2), below(9), {batch}});
    } else if (choice < 60) {
      begin(choice < 50 ? kInitialize : choice < 58 ? kRead : kDelete, at, {epoch, epoch});
    } else if (choice < 75) {
      advance(kIntervalMs / 2);
    } else if (choice < 95) {
      commit();
      committed = contents();
    } else {
      runtime->flush();
      if (below(2) == 0) disk.start_offset -= below(std::min<int64_t>(disk.start_offset, 20) + 1);
      load();
      ASSERT_EQ(contents(), committed) << "step " << step;
    }
  }
  EXPECT_GT(disk.start_offset, disk.next_offset / 2);
}

TEST(ShareKeyText, AllowsColonsOnlyInTheGroup) {
  const std::string topic = kJobs.to_string();
  EXPECT_EQ(parse_share_key("a:b:" + topic + ":12"), (ShareKey{"a:b", kJobs, 12}));
  for (const std::string& text : {std::string(), std::string("::"), std::string("a:b:0"), topic + ":0",
                                  " :" + topic + ":0", "a:" + topic + ":", "a:" + topic + ":1x"}) {
    EXPECT_EQ(parse_share_key(text), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace pelton::broker::share_state::coordinator_test
