// A disk that completes nothing delays no log in another log directory of the same shard.
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "storage/file/lookup_files.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::hung_disk_test {
namespace {

// The harness's own log is on the healthy disk.
class HungDisk : public ::testing::Test {
 public:
  void SetUp() override {
    hung = LogDir::open(h.io, {.path = h.dir / "hung"}).value();
    for (int32_t i = 0; i < 20; ++i) {
      logs.push_back(hung->create_log(*h.storage, h.observer, {"hung", i}, Uuid{{7}}, h.config).value());
      append_to(*logs.back());
    }
    h.append({});
    h.settle();
  }
  void TearDown() override {
    h.io.auto_complete = true;
    h.io.holds_tasks = false;
    h.settle();
  }
  void append_to(Log& log) { log.append(h.batches.emplace_back(test::make_batch({})), 0, AppendOrigin::kClient, 0); }
  // Appends to both disks, and expects that the shard itself writes only to the healthy one.
  void expect_only_healthy_write() {
    h.io.holds_tasks = true;
    h.append({});
    append_to(*logs.back());
    h.turn();
    EXPECT_EQ(h.log->written_end().offset, 2);
    EXPECT_EQ(logs.back()->written_end().offset, 1);
  }

  test::Harness h;
  std::unique_ptr<LogDir> hung;
  std::vector<std::unique_ptr<Log>> logs;
};

TEST_F(HungDisk, ItsSyncsLeaveRoomForThoseOfAnotherDisk) {
  h.io.auto_complete = false;
  for (auto& log : logs) append_to(*log);
  h.append({});
  h.turn();
  h.turn();  // The group of the hung disk has been written back.
  int healthy = 0;
  for (const test::Started& sync : h.io.started) healthy += h.io.fs.paths[sync.file].contains("/data/t-0/") ? 1 : 0;
  EXPECT_EQ(healthy, 1);
  EXPECT_EQ(h.io.started.size(), 13U);
}

TEST_F(HungDisk, AnOverdueSyncSendsOnlyItsAppendsToWorkers) {
  h.io.auto_complete = false;
  append_to(*logs.front());
  h.turn();
  h.io.time_ns += 200'000'000;
  expect_only_healthy_write();
}

TEST_F(HungDisk, ItStaysCongestedWhileAWorkerIsBlocked) {
  h.io.holds_tasks = true;
  h.storage->appends->workers().expect_congestion();
  append_to(*logs.front());
  h.turn();
  h.io.time_ns += 5'000'000'000;
  expect_only_healthy_write();
}

TEST_F(HungDisk, ItsDirectoryJobsLeaveRoomForThoseOfAnotherDisk) {
  h.io.holds_tasks = true;
  const auto run_job = [&](const Log& log) {
    h.storage->files->work().run(log.directory(), nullptr, [](FileSystem&) { return Status(); }, nullptr);
  };
  for (auto& log : logs) run_job(*log);
  EXPECT_EQ(h.io.tasks.size(), 4U);
  run_job(*h.log);
  EXPECT_EQ(h.io.tasks.size(), 5U);
}

TEST_F(HungDisk, ItsNewLogsDoNotHoldBackThoseOfAnotherDisk) {
  h.io.holds_tasks = true;
  const auto create_later = [&](LogDir& home, int32_t index) {
    logs.push_back(
        home.create_log(*h.storage, h.observer, {"new", index}, Uuid{{8}}, h.config, MakeFiles::kLater).value());
    h.io.time_ns += 100'000'000;
    h.turn();
  };
  create_later(*hung, 0);
  EXPECT_EQ(h.io.tasks.size(), 1U);
  create_later(*h.log_dir, 1);
  EXPECT_EQ(h.io.tasks.size(), 2U);
}

}  // namespace
}  // namespace pelton::storage::hung_disk_test
