#include "storage/file/disk_health.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>

#include "reactor/base/duration.h"

namespace pelton::storage::disk_health_test {
namespace {

// Two shards use one log directory.
class DiskHealthTest : public testing::Test {
 protected:
  DiskHealthTest() {
    health_.add(first_);
    health_.add(second_);
  }

  // The second shard completes one operation in each half second.
  void work_for(DiskQueue queue, int64_t duration_ms) {
    for (const uint64_t end_ns = now_ns_ + ns_of_ms(duration_ms); now_ns_ < end_ns;) {
      DiskWatch::Operation operation;
      second_->track(queue, operation, now_ns_);
      operation.end(now_ns_ += ns_of_ms(500));
    }
  }
  [[nodiscard]] bool has_stopped() const { return health_.has_stopped(patience::kReplica, now_ns_); }

  std::shared_ptr<DiskWatch> first_ = std::make_shared<DiskWatch>();
  std::shared_ptr<DiskWatch> second_ = std::make_shared<DiskWatch>();
  DiskHealth health_;
  DiskWatch::Operation waiting_;
  uint64_t now_ns_ = ns_of_ms(1'000'000);
};

TEST_F(DiskHealthTest, SilenceCountsOnlyWhileThereIsWork) {
  EXPECT_FALSE(has_stopped());
  first_->track(DiskQueue::kSyncs, waiting_, now_ns_);
  now_ns_ += patience::kReplica.silent_ns();
  EXPECT_FALSE(has_stopped());
  ++now_ns_;
  EXPECT_TRUE(has_stopped());
  waiting_.end(now_ns_);
  EXPECT_FALSE(has_stopped());
}

TEST_F(DiskHealthTest, OneOperationThatHangsInAnAdvancingQueueIsNoticedLater) {
  first_->track(DiskQueue::kSyncs, waiting_, now_ns_);
  work_for(DiskQueue::kSyncs, patience::kReplica.oldest_ms);
  EXPECT_FALSE(has_stopped());
  work_for(DiskQueue::kSyncs, 1);
  EXPECT_TRUE(has_stopped());
}

TEST_F(DiskHealthTest, BufferedWritesDoNotHideSilentSyncs) {
  first_->track(DiskQueue::kSyncs, waiting_, now_ns_);
  work_for(DiskQueue::kWrites, patience::kReplica.silent_ms + 1);
  EXPECT_TRUE(has_stopped());
  EXPECT_FALSE(health_.has_stopped(patience::kFollower, now_ns_));
}

TEST_F(DiskHealthTest, ADestroyedOperationIsNoProgress) {
  {
    DiskWatch::Operation abandoned;
    first_->track(DiskQueue::kSyncs, abandoned, now_ns_);
    first_->track(DiskQueue::kSyncs, waiting_, now_ns_ + 1);
    now_ns_ += 2 * patience::kReplica.silent_ns();
  }
  EXPECT_EQ(health_.activity(DiskQueue::kSyncs).oldest_ns, waiting_.started_ns());
  EXPECT_TRUE(has_stopped());
}

}  // namespace
}  // namespace pelton::storage::disk_health_test
