#include "storage/file/disk_job.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "reactor/linux/posix_files.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::test::disk_job_test {
namespace {

constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kSecond = 1000 * kMs;
constexpr uint64_t kMiB = 1 << 20;

// The disk is a model with a clock of its own, on which clients always wait.
class PacedDisk : public ::testing::Test {
 protected:
  // Performs one step at this speed, and returns its bytes.
  uint64_t step(DiskJob& job, uint64_t bytes_per_second) {
    disk->note_waiting_clients(now_ns);
    now_ns = std::max(now_ns, job.next_start_ns(now_ns));
    const uint64_t bytes = job.step_bytes(DiskOperation::kWrite);
    const uint64_t began_ns = std::exchange(now_ns, now_ns + (bytes * kSecond / bytes_per_second));
    job.record(DiskOperation::kWrite, bytes, began_ns, now_ns);
    return bytes;
  }
  // Returns the part of the time that the job uses.
  double share_of(DiskJob& job) {
    for (int i = 0; i < 50; ++i) step(job, 200 * kMiB);
    const uint64_t began_ns = now_ns;
    uint64_t bytes = 0;
    for (int i = 0; i < 100; ++i) bytes += step(job, 200 * kMiB);
    return static_cast<double>(bytes) / (200 * kMiB) * kSecond / static_cast<double>(now_ns - began_ns);
  }

  std::shared_ptr<DiskScheduler> disk = std::make_shared<DiskScheduler>("/data", 1);
  uint64_t now_ns = 100 * kSecond;
};

TEST_F(PacedDisk, NothingWaitsUnlessClientsDo) {
  DiskJob job(disk, DiskWork::kDeletion);
  job.record(DiskOperation::kFree, kMiB, now_ns - kSecond, now_ns);
  EXPECT_EQ(job.next_start_ns(now_ns), now_ns);
  disk->note_waiting_clients(now_ns);
  EXPECT_TRUE(disk->pacing(now_ns + (9 * kSecond)));
  EXPECT_FALSE(disk->pacing(now_ns + (11 * kSecond)));
  disk->stop_pacing();
  EXPECT_FALSE(disk->pacing(now_ns));
}

TEST_F(PacedDisk, ThePaceRisesWithTheUrgency) {
  DiskJob job(disk, DiskWork::kWriteback);
  EXPECT_NEAR(share_of(job), 1.0 / 6, 0.01);
  job.set_pressure(0.8);
  EXPECT_NEAR(share_of(job), 0.5, 0.03);
  job.set_pressure(1);
  EXPECT_NEAR(share_of(job), 1, 0.01);
}

TEST_F(PacedDisk, AStepFollowsItsMeasuredDurationWithinBounds) {
  const auto settled_step = [this](uint64_t bytes_per_second) {
    DiskJob job(disk, DiskWork::kWriteback);
    for (int i = 0; i < 50; ++i) step(job, bytes_per_second);
    return job.step_bytes(DiskOperation::kWrite);
  };
  EXPECT_EQ(settled_step(10 * kMiB), 128U << 10);
  EXPECT_EQ(settled_step(2100 * kMiB), 512U << 10);
  EXPECT_EQ(settled_step(100'000 * kMiB), kMiB);
  for (int i = 0; i < 2000; ++i) disk->note_client_sync(10 * kMs);
  EXPECT_EQ(settled_step(110 * kMiB), 512U << 10) << "where syncs are slow, a step may take longer";
}

TEST_F(PacedDisk, JobsTakeTurns) {
  DiskJob first(disk, DiskWork::kWriteback);
  DiskJob second(disk, DiskWork::kDeletion);
  for (int i = 0; i < 20; ++i) step(i % 2 == 0 ? first : second, 100 * kMiB);
  now_ns += kSecond;
  EXPECT_EQ(first.next_start_ns(now_ns), now_ns);
  EXPECT_EQ(second.next_start_ns(now_ns), now_ns + first.slot_ns());
  EXPECT_EQ(first.slot_ns(), 15 * kMs / 2);
}

TEST_F(PacedDisk, AStepThatHangsDelaysNoOtherJob) {
  DiskJob verifier(disk, DiskWork::kVerification);
  DiskJob deletion(disk, DiskWork::kDeletion);
  for (int i = 0; i < 20; ++i) step(verifier, 100 * kMiB);
  const uint64_t began_ns = verifier.next_start_ns(now_ns += kSecond);
  EXPECT_EQ(deletion.next_start_ns(began_ns), began_ns + (15 * kMs / 2));
  now_ns = began_ns + (30 * kSecond);
  disk->note_waiting_clients(now_ns);
  verifier.record(DiskOperation::kWrite, 128 << 10, began_ns, now_ns);
  EXPECT_EQ(verifier.next_start_ns(now_ns), now_ns + (250 * kMs));
  deletion.record(DiskOperation::kFree, kMiB, now_ns, now_ns);
  EXPECT_LT(deletion.next_start_ns(now_ns), now_ns + (12 * kMs));
}

TEST_F(PacedDisk, AJobKeepsUpWithAnyInflowThatTheDiskCanTake) {
  for (const uint64_t inflow : {20 * kMiB, 100 * kMiB, 180 * kMiB}) {
    DiskJob job(disk, DiskWork::kDeletion);
    const uint64_t began_ns = now_ns;
    uint64_t done = 0;
    const auto backlog = [&] { return (1024 * kMiB) + ((now_ns - began_ns) / kMs * inflow / 1000) - done; };
    while (backlog() > 16 * kMiB && now_ns < began_ns + (120 * kSecond)) {
      job.set_backlog(backlog(), now_ns);
      done += step(job, 200 * kMiB);
    }
    EXPECT_LE(backlog(), 16 * kMiB) << inflow;
    EXPECT_EQ(job.urgency() > 0, inflow > 20 * kMiB) << "a backlog that shrinks is no reason to hurry";
    job.set_backlog(0, now_ns += 10 * kSecond);
    EXPECT_EQ(job.urgency(), 0);
  }
}

TEST_F(PacedDisk, AJobThatIsFarBehindGetsUrgentWithinFourSeconds) {
  DiskJob job(disk, DiskWork::kDeletion);
  job.set_backlog(0, now_ns);
  for (uint64_t second = 1; second <= 5; ++second) {
    step(job, 200 * kMiB);
    job.set_backlog(second * 100 * kMiB, now_ns += kSecond);
  }
  EXPECT_EQ(job.urgency(), 1);
}

TEST_F(PacedDisk, TheUrgencyRisesAsFreeSpaceFalls) {
  FaultyFiles files;
  const DiskJob job(disk, DiskWork::kDeletion);
  const auto urgency_with = [&](uint64_t free_mib) {
    files.reported_space = FileSystemSpace{.total_bytes = 8192 * kMiB, .usable_bytes = free_mib * kMiB};
    disk->sample_space(files, now_ns += kSecond);
    return job.urgency();
  };
  EXPECT_EQ(urgency_with(1024), 0);
  EXPECT_EQ(urgency_with(640), 0.5);
  EXPECT_EQ(urgency_with(256), 1);
  EXPECT_EQ(urgency_with(4000), 0);
}

TEST_F(PacedDisk, ThreadsGetDifferentSlotsAndShareTheTotals) {
  constexpr int kThreads = 4;
  constexpr int kSteps = 200;
  disk->note_waiting_clients(now_ns);
  std::vector<std::vector<uint64_t>> starts(kThreads);
  const auto work = [&](std::vector<uint64_t>& own) {
    DiskJob job(disk, DiskWork::kMove);
    PosixFiles files;
    for (int i = 0; i < kSteps; ++i) {
      job.set_backlog(kMiB, now_ns);
      job.record(DiskOperation::kSync, 0, 0, 100'000);
      own.push_back(job.next_start_ns(now_ns));
      disk->note_client_sync(kMs);
      disk->note_waiting_clients(now_ns);
      disk->sample_space(files, now_ns);
    }
  };
  std::vector<std::jthread> threads;
  threads.reserve(kThreads);
  for (std::vector<uint64_t>& own : starts) threads.emplace_back(work, std::ref(own));
  threads.clear();
  std::vector<uint64_t> all;
  for (const std::vector<uint64_t>& own : starts) all.insert(all.end(), own.begin(), own.end());
  std::ranges::sort(all);
  for (size_t i = 0; i < all.size(); ++i) ASSERT_EQ(all[i], now_ns + (i * 600'000));
  EXPECT_EQ(disk->totals(DiskWork::kMove).busy_ns, uint64_t{100'000} * kThreads * kSteps);
  EXPECT_EQ(disk->totals(DiskWork::kMove).backlog_bytes, 0U);
}

}  // namespace
}  // namespace pelton::storage::test::disk_job_test
