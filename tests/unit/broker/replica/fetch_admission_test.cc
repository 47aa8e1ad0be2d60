#include "broker/replica/follower/fetch_admission.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <deque>

#include "storage/file/disk_scheduler.h"
#include "storage/file/write_budget.h"
#include "tests/unit/storage/harness.h"

namespace pelton::broker::fetch_admission_test {
namespace {

constexpr int32_t kFetchBytes = 1 << 20;
constexpr FetchAdmission::Demand kFarBehind{
    .lag_bytes = 1'000'000'000, .awaited = true, .max_bytes = kFetchBytes, .max_response_bytes = kFetchBytes};

// All replicas share one log, and no sync ends until the test allows it.
class FetchAdmissionTest : public ::testing::Test {
 protected:
  void SetUp() override {
    h.io.auto_complete = false;
    for (int i = 0; i < 240; ++i) replicas.emplace_back([this] { ++resumed; });
  }
  void TearDown() override { h.io.auto_complete = true; }

  void append_response() {
    h.batches.push_back(storage::test::make_batch({.value_bytes = kFetchBytes}));
    h.log->append(h.batches.back(), 0, storage::AppendOrigin::kClient, 0);
  }
  void pass_ms(int count) {
    for (int i = 0; i < count; ++i) {
      h.io.time_ns += 1'000'000;
      for (int turn = 0; turn < 3; ++turn) h.turn();
    }
  }
  [[nodiscard]] size_t responses_in_bound() const { return h.log_dir->scheduler->write_budget().bound() / kFetchBytes; }

  storage::test::Harness h{storage::LogConfig{}};
  std::deque<FetchAdmission> replicas;
  size_t resumed = 0;
};

TEST_F(FetchAdmissionTest, ManyLaggingReplicasRequestOnlyTheBound) {
  size_t admitted = 0;
  for (FetchAdmission& replica : replicas) admitted += replica.admit(*h.log, kFarBehind) ? 1 : 0;
  EXPECT_EQ(admitted, responses_in_bound());
  for (size_t i = 0; i < admitted; ++i) append_response();
  pass_ms(100);
  EXPECT_EQ(resumed, 0U);
  h.io.auto_complete = true;
  pass_ms(5);
  EXPECT_GT(resumed, 0U);
  EXPECT_TRUE(replicas[admitted].admit(*h.log, kFarBehind));
}

TEST_F(FetchAdmissionTest, OnlyAReplicaWithLargeResponsesWaits) {
  for (size_t i = 0; i < responses_in_bound(); ++i) append_response();
  replicas[1].on_appended(1000);
  replicas[2].on_appended(kFetchBytes);
  EXPECT_TRUE(replicas[0].admit(*h.log, {}));
  EXPECT_TRUE(replicas[1].admit(*h.log, {}));
  EXPECT_FALSE(replicas[2].admit(*h.log, {}));
}

TEST_F(FetchAdmissionTest, TheResponsesAfterAPauseOfTheLeaderStayNearTheBound) {
  for (FetchAdmission& replica : replicas) replica.admit(*h.log, kFarBehind);
  pass_ms(900);
  ASSERT_GT(resumed, 200U);
  size_t accepted = 0;
  for (FetchAdmission& replica : replicas) {
    if (!replica.accept(*h.log, kFarBehind, kFetchBytes)) continue;
    append_response();
    ++accepted;
  }
  EXPECT_EQ(accepted, responses_in_bound() + 3);
  EXPECT_TRUE(replicas.back().waits());
}

}  // namespace
}  // namespace pelton::broker::fetch_admission_test
