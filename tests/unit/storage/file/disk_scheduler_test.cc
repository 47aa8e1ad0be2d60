#include "storage/file/disk_scheduler.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "reactor/linux/posix_files.h"
#include "storage/file/disk_job.h"
#include "tests/unit/storage/file/disk_model.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::test::disk_scheduler_test {
namespace {

constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kMB = 1'000'000;
constexpr uint64_t kTB = 1'000'000 * kMB;
constexpr DiskModel::Device kSsd{.request_ns = 50'000, .flush_ns = 200'000, .bytes_per_second = 1000 * kMB};
constexpr DiskModel::Device kVolume{.request_ns = kMs, .flush_ns = kMs, .bytes_per_second = 500 * kMB};
constexpr DiskModel::Device kSlowFlush{.request_ns = 100'000, .flush_ns = 8 * kMs, .bytes_per_second = 200 * kMB};
// Its 3,000 operations and 125 MB a second are used up by requests that it would otherwise serve at once.
constexpr DiskModel::Device kRationed{.request_ns = kMs / 3, .flush_ns = kMs / 3, .bytes_per_second = 125 * kMB};
constexpr std::array<DiskModel::Device, 4> kDevices{kSsd, kVolume, kSlowFlush, kRationed};

uint64_t sync_ns(DiskModel::Device device) { return device.request_ns + device.flush_ns; }

TEST(DiskScheduler, NothingIsPacedUnlessClientsWait) {
  TestIo io;
  const auto disk = std::make_shared<DiskScheduler>("/data", 1, &io);
  DiskJob job(disk, DiskWork::kDeletion);
  EXPECT_FALSE(job.paced());
  disk->note_waiting_clients(io.time_ns);
  EXPECT_TRUE(disk->pacing(io.time_ns + (9000 * kMs)));
  EXPECT_FALSE(disk->pacing(io.time_ns + (11'000 * kMs)));
  job.set_hurried(true);
  EXPECT_FALSE(job.paced());
  job.set_hurried(false);
  disk->set_step_us(-1);
  EXPECT_FALSE(job.paced());
  disk->set_step_us(0);
  EXPECT_TRUE(job.paced());
  disk->stop_pacing();
  EXPECT_FALSE(job.paced());
}

TEST(DiskScheduler, TheDiskNeverIdlesAndASyncWaitsForAboutOneStep) {
  for (const DiskModel::Device& device : kDevices) {
    for (const uint64_t rate : {2, 100, 1000}) {
      SCOPED_TRACE(testing::Message() << device.bytes_per_second << " B/s, " << rate << " syncs/s");
      DiskModel model(device, rate);
      for (const DiskWork kind : {DiskWork::kCatchUp, DiskWork::kCatchUp, DiskWork::kMove}) model.add_job(kind, kTB);
      model.run(5);
      model.run(5);
      EXPECT_GT(model.busy_share(), 0.93);
      const uint64_t smallest_ns = device.request_ns + ((128 << 10) * 1000 * kMs / device.bytes_per_second);
      const uint64_t step_ns =
          std::max({std::min(6 * kMs, 1000 * kMs / rate / 4), smallest_ns, sync_ns(device) * 3 / 4});
      // Now and then, a step includes a flush.
      EXPECT_LT(model.longest_sync_ns(), sync_ns(device) + (step_ns * 3 / 2) + (rate == 2 ? device.flush_ns : 0));
      EXPECT_LT(model.longest_wait_ns(), (2 * sync_ns(device)) + (2 * step_ns));
      EXPECT_EQ(model.disk().urgency(DiskWork::kCatchUp), 0) << "a large backlog that shrinks is no reason to hurry";
    }
  }
}

TEST(DiskScheduler, WorkBesideFewSyncsRunsAtCloseToFullSpeed) {
  for (const DiskModel::Device& device : kDevices) {
    DiskModel model(device, 2);
    const DiskModel::Job& job = model.add_job(DiskWork::kMove, kTB);
    model.run(3);
    EXPECT_GT(model.speed(job), 0.8 * static_cast<double>(device.bytes_per_second));
  }
}

TEST(DiskScheduler, TheKeyBoundsTheDelayThatAStepAdds) {
  DiskModel model(kSsd, 10);
  model.add_job(DiskWork::kMove, kTB);
  for (const int32_t step_us : {1000, 20'000, 4000}) {
    model.disk().set_step_us(step_us);
    model.run(1);
    model.run(20);
    const uint64_t added_us = (model.longest_wait_ns() - sync_ns(kSsd)) / 1000;
    EXPECT_LT(added_us, step_us);
    EXPECT_GT(added_us, step_us * 0.6);
  }
}

TEST(DiskScheduler, TheKindsOfWorkTakeTurns) {
  DiskModel model(kSsd, 1000);
  for (int i = 0; i < 16; ++i) model.add_job(DiskWork::kDeletion, kTB);
  const DiskModel::Job& lone = model.add_job(DiskWork::kCatchUp, kTB);
  model.run(2);
  EXPECT_GT(model.speed(lone), 0.25 * static_cast<double>(kSsd.bytes_per_second));
}

TEST(DiskScheduler, ColdReadsInFlightAreBoundedTogether) {
  DiskModel model(kSsd, 1000);
  std::vector<const DiskModel::Job*> readers;
  for (int i = 0; i < 40; ++i) {
    DiskModel::Job& reader = model.add_job(DiskWork::kFetch, kTB);
    reader.operation = DiskOperation::kRead;
    reader.wanted_bytes = 1 << 20;
    readers.push_back(&reader);
  }
  model.run(1);
  model.run(2);
  EXPECT_LT(model.longest_wait_ns(), 10 * kMs) << "all 40 reads take 44 ms";
  EXPECT_GT(model.busy_share(), 0.93);
  for (const DiskModel::Job* reader : readers) EXPECT_GT(model.speed(*reader), 0.7 * 1000 * kMB / 40);
}

TEST(DiskScheduler, StepsThatHangDelayOtherJobsOnlyBriefly) {
  DiskModel model(kSsd, 1000);
  const DiskModel::Job& job = model.add_job(DiskWork::kCatchUp, kTB);
  model.run(1);
  model.run(1);
  const double alone = model.speed(job);
  DiskModel::Job& verifier = model.add_job(DiskWork::kVerification, kTB);
  verifier.operation = DiskOperation::kRead;
  verifier.hang_ns = 500 * kMs;
  model.run(5);
  EXPECT_GT(verifier.done_bytes, 0U);
  EXPECT_GT(model.speed(job), 0.9 * alone);
}

TEST(DiskScheduler, WorkKeepsUpWithAnyInflowThatTheDiskCanTake) {
  for (const uint64_t inflow : {10 * kMB, 50 * kMB, 140 * kMB}) {
    SCOPED_TRACE(inflow);
    DiskModel model(kSlowFlush, 1000);
    DiskModel::Job& job = model.add_job(DiskWork::kCatchUp, 500 * kMB);
    job.inflow_per_second = inflow;
    double urgency = 0;
    uint64_t longest_wait_ns = 0;
    for (int i = 0; i < 600 && job.backlog.bytes() > inflow / 4; ++i) {
      model.run(0.1);
      urgency = std::max(urgency, model.disk().urgency(DiskWork::kCatchUp));
      longest_wait_ns = std::max(longest_wait_ns, model.longest_wait_ns());
    }
    EXPECT_LE(job.backlog.bytes(), inflow / 4);
    EXPECT_EQ(urgency > 0, inflow > 10 * kMB);
    if (inflow == 50 * kMB) {
      EXPECT_LT(longest_wait_ns, 50 * kMs) << "latency gives way only as far as it has to";
    }
    job.inflow_per_second = 0;
    model.run(5);
    EXPECT_EQ(model.disk().urgency(DiskWork::kCatchUp), 0);
  }
}

TEST(DiskScheduler, TheLagIncludesWorkThatStillWaits) {
  DiskModel model(kVolume, 1000);
  model.add_job(DiskWork::kCompaction, kTB);
  DiskModel::Job& waiting = model.add_job(DiskWork::kCompaction, 0);
  waiting.resumes_ns = DiskModel::kNever;
  model.run(2);
  EXPECT_EQ(model.disk().urgency(DiskWork::kCompaction), 0);
  waiting.inflow_per_second = 100 * kMB;
  model.run(5);
  EXPECT_GT(model.disk().urgency(DiskWork::kCompaction), 0);
  EXPECT_EQ(model.disk().urgency(DiskWork::kMove), 0);
  const uint64_t backlog = model.disk().totals(DiskWork::kCompaction).backlog_bytes;
  model.run(5);
  EXPECT_LT(model.disk().totals(DiskWork::kCompaction).backlog_bytes, backlog);
}

TEST(DiskScheduler, WorkKeepsUpWithLumpsThatAreMinutesApart) {
  DiskModel model(kSlowFlush, 1000);
  DiskModel::Job& job = model.add_job(DiskWork::kDeletion, kTB);
  model.run(2);
  model.run(10);
  const auto lump = static_cast<uint64_t>(model.speed(job) * 1.3 * 300);
  job.backlog.set(0);
  uint64_t largest = 0;
  for (int i = 0; i < 12; ++i) {
    largest = std::max(largest, job.backlog.bytes());
    job.backlog.set(job.backlog.bytes() + lump);
    model.run(300);
  }
  EXPECT_GT(largest, 0U) << "the lumps are too large for the smallest steps";
  EXPECT_LT(largest, lump);
}

TEST(DiskScheduler, AThrottledBacklogIsReportedButCostsNoLatency) {
  DiskModel model(kSsd, 100);
  DiskModel::Job& job = model.add_job(DiskWork::kMove, 100 * kMB);
  job.throttle_per_second = 10 * kMB;
  model.run(5);
  EXPECT_EQ(model.disk().totals(DiskWork::kMove).growing_ns, 0U);
  job.inflow_per_second = 30 * kMB;
  model.run(70);
  EXPECT_EQ(model.disk().urgency(DiskWork::kMove), 0);
  EXPECT_NEAR(static_cast<double>(model.disk().totals(DiskWork::kMove).growing_ns) / 1e9, 70, 5);
  job.inflow_per_second = 0;
  job.throttle_per_second = 1;
  // Work that stands still takes no samples, so only the reads of the totals tell when the last work was added.
  model.run(1);
  EXPECT_GT(model.disk().totals(DiskWork::kMove).growing_ns, 0U);
  model.run(12);
  for (int second = 0; second < 200; ++second) {
    ASSERT_EQ(model.disk().totals(DiskWork::kMove).growing_ns, 0U) << "a backlog that stands still does not grow";
    model.run(1);
  }
}

TEST(DiskScheduler, WorkLeavesALimitOfBytesWhatTheClientsNeed) {
  for (const auto& [rate, sync_bytes] : {std::pair(2, 4096), std::pair(1000, 4096), std::pair(1000, 60'000)}) {
    SCOPED_TRACE(testing::Message() << rate << " syncs/s of " << sync_bytes << " bytes");
    DiskModel model(kSsd, rate);
    model.set_sync_bytes(sync_bytes);
    model.throttle().set(kIoWrites, 125 * kMB, 0);
    const DiskModel::Job& job = model.add_job(DiskWork::kMove, kTB);
    model.run(10);
    EXPECT_LT(model.longest_wait_ns(), 2 * kMs);
    EXPECT_GT(model.speed(job) + (rate * sync_bytes), 0.8 * 125 * kMB);
    EXPECT_EQ(model.disk().urgency(DiskWork::kMove), 0);
  }
}

TEST(DiskScheduler, WorkLeavesALimitOfOperationsWhatTheClientsNeed) {
  DiskModel model(kSsd, 1000);
  model.throttle().set(kIoWrites, 0, 3000);
  const DiskModel::Job& job = model.add_job(DiskWork::kMove, kTB);
  model.run(10);
  EXPECT_LT(model.longest_wait_ns(), 2 * kMs);
  EXPECT_GT(model.speed(job), 500.0 * (128 << 10)) << "the client uses 2,000 operations a second";
}

TEST(DiskScheduler, ClientsThatUseAWholeLimitDoNotStarveTheWork) {
  DiskModel model(kSsd, 1000);
  model.set_sync_bytes(125'000);
  model.throttle().set(kIoWrites, 125 * kMB, 0);
  const DiskModel::Job& job = model.add_job(DiskWork::kMove, kTB);
  model.run(10);
  EXPECT_GT(model.speed(job), 0.1 * 125 * kMB);
}

TEST(DiskScheduler, ALimitOnReadsHoldsNoWrites) {
  DiskModel model(kSsd, 100);
  model.throttle().set(kIoReads, 20 * kMB, 0);
  DiskModel::Job& reader = model.add_job(DiskWork::kVerification, kTB);
  reader.operation = DiskOperation::kRead;
  const DiskModel::Job& writer = model.add_job(DiskWork::kCatchUp, kTB);
  model.run(5);
  EXPECT_NEAR(model.speed(reader), 0.85 * 20 * kMB, 0.05 * 20 * kMB);
  EXPECT_GT(model.speed(writer), 0.7 * static_cast<double>(kSsd.bytes_per_second));
}

TEST(DiskScheduler, ACopyUsesTheLimitsOfReadsAndWritesAtOnce) {
  DiskModel model(kSsd, 1000);
  model.throttle().set(kIoReads, 125 * kMB, 0);
  model.throttle().set(kIoWrites, 125 * kMB, 0);
  DiskModel::Job& job = model.add_job(DiskWork::kMove, kTB);
  job.copy_buffer_bytes = 1 << 20;
  model.run(5);
  EXPECT_LT(model.longest_wait_ns(), 2 * kMs);
  EXPECT_GT(model.speed(job) / 2, 0.8 * 125 * kMB);
}

TEST(DiskScheduler, KindsThatALimitHoldsKeepTheirTurns) {
  DiskModel model(kSsd, 1000);
  model.throttle().set(kIoWrites, 50 * kMB, 0);
  model.add_job(DiskWork::kVerification, kTB).operation = DiskOperation::kRead;
  const DiskModel::Job& first = model.add_job(DiskWork::kCompaction, kTB);
  const DiskModel::Job& second = model.add_job(DiskWork::kCatchUp, kTB);
  model.run(5);
  EXPECT_GT(model.speed(first), 0.4 * 50 * kMB);
  EXPECT_GT(model.speed(second), 0.4 * 50 * kMB);
}

TEST(DiskScheduler, ALimitMayChangeWhileWorkRuns) {
  DiskModel model(kSsd, 1000);
  const DiskModel::Job& job = model.add_job(DiskWork::kMove, kTB);
  model.run(2);
  const double unlimited = model.speed(job);
  for (const uint64_t limit : {125 * kMB, 30 * kMB, 250 * kMB, uint64_t{0}}) {
    SCOPED_TRACE(limit);
    model.throttle().set(kIoWrites, limit, 0);
    model.run(1);
    model.run(2);
    EXPECT_LT(model.longest_wait_ns(), 2 * kMs);
    EXPECT_GT(model.speed(job), limit > 0 ? 0.8 * static_cast<double>(limit) : 0.95 * unlimited);
  }
}

TEST(DiskScheduler, WorkThatFallsBehindAtALimitIsNoLongerPaced) {
  DiskModel model(kSsd, 1000);
  model.throttle().set(kIoWrites, 125 * kMB, 0);
  model.add_job(DiskWork::kCatchUp, 500 * kMB).inflow_per_second = 115 * kMB;
  model.run(5);
  EXPECT_EQ(model.disk().urgency(DiskWork::kCatchUp), 1);
}

TEST(DiskScheduler, TheUrgencyRisesAsFreeSpaceFalls) {
  TestIo io;
  DiskScheduler disk("/data", 1, &io);
  const auto urgency_with = [&](uint64_t free_mib) {
    io.fs.reported_space = FileSystemSpace{.total_bytes = uint64_t{8192} << 20, .usable_bytes = free_mib << 20};
    io.time_ns += 1000 * kMs;
    disk.sample_space(io.fs);
    EXPECT_EQ(disk.urgency(DiskWork::kCatchUp), 0) << "this work frees no space";
    return disk.urgency(DiskWork::kDeletion);
  };
  EXPECT_EQ(urgency_with(1024), 0);
  EXPECT_NEAR(urgency_with(640), 0.5, 0.1);
  EXPECT_EQ(urgency_with(256), 1);
  EXPECT_EQ(urgency_with(4000), 0);
}

// With steps of 1 s, none becomes overdue on a busy machine.
TEST(DiskScheduler, ThreadsTakeTurnsAndShareTheTotals) {
  const auto disk = std::make_shared<DiskScheduler>("/data", 1);
  disk->set_step_us(1'000'000);
  std::atomic<int> in_step = 0;
  std::atomic<int> overlaps = 0;
  const auto work = [&] {
    DiskJob job(disk, DiskWork::kMove);
    DiskBacklog backlog(disk, DiskWork::kMove);
    PosixFiles files;
    for (uint64_t i = 0; i < 200; ++i) {
      disk->note_waiting_clients(disk->now_ns());
      backlog.set(i);
      job.run_step(files, DiskOperation::kSync, 0, [&](uint64_t /*bytes*/, uint64_t /*until_ns*/) {
        overlaps += in_step++;
        std::this_thread::yield();
        --in_step;
        return uint64_t{0};
      });
    }
  };
  std::vector<std::jthread> threads;
  threads.reserve(4);
  for (int i = 0; i < 4; ++i) threads.emplace_back(work);
  threads.clear();
  EXPECT_EQ(overlaps, 0);
  EXPECT_GT(disk->totals(DiskWork::kMove).busy_ns, 0U);
  EXPECT_EQ(disk->totals(DiskWork::kMove).backlog_bytes, 0U);
}

}  // namespace
}  // namespace pelton::storage::test::disk_scheduler_test
