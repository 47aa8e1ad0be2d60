// A shard changes no directory itself, and keeps serving reads while a worker does.
#include "storage/file/directory_work.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/dir/log_start_checkpoint.h"
#include "storage/file/lookup_files.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/write/log_deletion.h"
#include "tests/unit/storage/compaction/keyed_log_fixture.h"

namespace pelton::storage::directory_work_test {
namespace {

namespace fs = std::filesystem;
using Step = Compaction::Step;

// Worker tasks run only inside run_tasks(). Any other change of a name is therefore the shard's.
class HeldWorkerTest : public test::KeyedLogFixture {
 public:
  void TearDown() override { h.io.holds_tasks = false; }

  std::vector<std::string> names() const {
    std::vector<std::string> all;
    for (const auto& entry : fs::recursive_directory_iterator(h.dir / "data")) all.push_back(entry.path());
    std::ranges::sort(all);
    return all;
  }
  // Runs `action` and a few loop iterations, and fails if that changes a name.
  template <class Action>
  void on_shard(Action action) {
    h.io.holds_tasks = true;
    const std::vector<std::string> before = names();
    action();
    h.turn();
    EXPECT_EQ(names(), before) << "the shard has changed a directory";
  }
  void run_tasks() {
    while (!h.io.tasks.empty()) {
      h.io.end_task();
      h.turn();
    }
  }
  // Closes the segment files first, so that the reader has to find them by name.
  Values values_by_name() {
    h.storage->descriptors->set_limit(1);
    h.storage->descriptors->set_limit(100);
    return values();
  }
  void fill_with_duplicates_and_an_abort() {
    put_distinct(2);
    append(test::keyed_batch("k", std::string(300, 'o'), time));
    append(test::keyed_batch("kept", "value", time));
    put("aborted", "value", test::in_transaction(7, 0));
    end_transaction(7, proto::ControlType::kAbort);
    put("k", "new");
    put_distinct(3);
  }
  Status attempt(Compaction& round, Step step) {
    Status status;
    on_shard([&] {
      status = step == Step::kSwap
                   ? h.log->compaction().advance_swap(round.swap())
                   : h.log->compaction().put_in_place(round.rewritten().base_offset, round.rewritten().size);
    });
    return status;
  }
  CompactionPlan plan() {
    CompactionPlan due = h.log->compaction().plan(time, h.log->written_end()).value();
    due.max_key_bytes = size_t{1} << 16;
    return due;
  }
  void expect_in_progress(Compaction& round, Step step) {
    const Status status = attempt(round, step);
    ASSERT_FALSE(status);
    EXPECT_EQ(status.error().code, EINPROGRESS);
  }
};

TEST_F(HeldWorkerTest, RetentionRenamesOnAWorkerAndReadersFollow) {
  put_distinct(6);
  h.config.delete_policy = true;
  h.config.retention_ms = 25;
  h.log->set_config(h.config);
  const Values before = values();
  for (int i = 0; i < 3; ++i) on_shard([&] { EXPECT_EQ(h.log->apply_retention(time, 6), 1); });
  EXPECT_EQ(h.io.tasks.size(), 1U);
  run_tasks();
  EXPECT_EQ(count_files(".log.deleted"), 3U);
  EXPECT_EQ(values_by_name(), before) << "the log has not dropped the segments yet";
  on_shard([&] { EXPECT_EQ(h.log->apply_retention(time, 6), 3); });
  EXPECT_EQ(h.log->log_start_offset(), 3);
  EXPECT_EQ(values_by_name().size(), 3U);
}

TEST_F(HeldWorkerTest, AShutdownBetweenTheRenamesAndTheirCollectionLeavesAValidLog) {
  put_distinct(6);
  h.config.delete_policy = true;
  h.config.retention_ms = 25;
  h.log->set_config(h.config);
  on_shard([&] { EXPECT_EQ(h.log->apply_retention(time, 6), 1); });
  h.storage->files->work().finish_all();
  h.io.holds_tasks = false;
  h.restart();
  ASSERT_EQ(h.load_error, "");
  EXPECT_EQ(h.log->log_start_offset(), 3);
  EXPECT_EQ(values().size(), 3U);
}

TEST_F(HeldWorkerTest, CompactionRenamesOnAWorkerAndReadersFollow) {
  fill_with_duplicates_and_an_abort();
  const Values before = values();
  Compaction round(plan());
  std::map<Step, int> steps;
  for (Step step = round.run(); step != Step::kDone; step = round.run()) {
    ASSERT_NE(step, Step::kFailed);
    if (step == Step::kMore) continue;
    ++steps[step];
    expect_in_progress(round, step);
    EXPECT_EQ(values_by_name(), before);
    run_tasks();
    EXPECT_EQ(values_by_name(), before);
    ASSERT_TRUE(attempt(round, step));
    EXPECT_EQ(values_by_name(), before);
    h.io.holds_tasks = false;
    for (int i = 0; i < 1000 && !h.storage->deletions->idle(); ++i) {
      h.io.time_ns += 1'000'000;
      h.turn();
    }
  }
  EXPECT_GE(steps[Step::kRewritten], 2);
  EXPECT_GE(steps[Step::kSwap], 5);
}

TEST_F(HeldWorkerTest, AFailedRenameBringsBackTheOldSegment) {
  fill_with_duplicates_and_an_abort();
  const Values before = values();
  const uint64_t size = h.log->size_bytes();
  Compaction round(plan());
  while (round.run() == Step::kMore) continue;
  expect_in_progress(round, Step::kRewritten);
  h.io.fs.room = 0;
  run_tasks();
  h.io.fs.room.reset();
  const Status placed = attempt(round, Step::kRewritten);
  ASSERT_FALSE(placed);
  EXPECT_EQ(placed.error().code, ENOSPC);
  EXPECT_EQ(h.log->size_bytes(), size);
  EXPECT_EQ(values_by_name(), before);
}

TEST_F(HeldWorkerTest, APartitionIsRenamedAfterTheWorkInsideItAndBeforeItsNameIsReused) {
  put_distinct(3);
  h.log->set_log_start_offset(2);
  const std::string directory = h.log->directory();
  bool renamed = false;
  on_shard([&] {
    EXPECT_EQ(h.log->apply_retention(time, 3), 1);
    h.log_dir->delete_log(*h.storage, std::move(h.log), h.id);
    h.storage->deletions->after_renames({h.id.topic}, [&] { renamed = true; });
  });
  ASSERT_EQ(h.io.tasks.size(), 1U);
  h.io.end_task();
  h.turn();
  EXPECT_EQ(count_files(".log.deleted"), 2U);
  EXPECT_FALSE(renamed);
  run_tasks();
  EXPECT_TRUE(renamed);
  EXPECT_FALSE(fs::exists(directory));
}

TEST_F(HeldWorkerTest, ARetriedRenameLeavesTheDirectoryOfANewTopicAlone) {
  put_distinct(1);
  h.io.fs.room = 0;
  h.log_dir->delete_log(*h.storage, std::move(h.log), h.id);
  h.settle();
  h.io.fs.room.reset();
  // The new topic's shard does not know of the rename that has failed.
  ShardStorage other_shard(*h.loop, 100);
  const auto created = h.log_dir->create_log(other_shard, h.observer, h.id, Uuid{{7}}, h.config);
  ASSERT_TRUE(created);
  h.io.time_ns += 11'000'000'000;
  h.settle();
  EXPECT_TRUE(fs::exists(h.partition("partition.metadata")));
  EXPECT_TRUE(h.storage->deletions->idle());
}

TEST_F(HeldWorkerTest, LogStartsAreSavedOnAWorker) {
  LogStartCheckpoint checkpoint(h.io, *h.log_dir);
  h.log_dir->note_log_start({h.id, 7, 5, 9, h.topic_id});
  on_shard([&] { checkpoint.write(); });
  for (int i = 0; i < 4; ++i) {
    if (!h.io.tasks.empty()) h.io.end_task();
    on_shard([&] { h.settle(); });
  }
  h.io.holds_tasks = false;
  EXPECT_EQ(test::read_all(h.dir / "data/log-start-offset-checkpoint"), "0\n1\nt 0 5\n");
}

TEST_F(HeldWorkerTest, TheLastDescriptorOfADeletedSegmentIsClosedOnAWorker) {
  put_distinct(2);
  auto slice = h.log->read(0, 1000, h.log->written_end(), true);
  ASSERT_TRUE(slice);
  const std::string descriptor = "/proc/self/fd/" + std::to_string(slice->file);
  h.log->set_log_start_offset(1);
  ASSERT_EQ(test::retain(*h.storage, *h.log, time, 2), 1);
  h.settle();
  slice->pin.reset();
  h.io.time_ns += 21'000'000'000;
  on_shard([] {});
  EXPECT_TRUE(fs::is_symlink(descriptor));
  run_tasks();
  EXPECT_FALSE(fs::is_symlink(descriptor));
}

TEST_F(HeldWorkerTest, JobsRunOnceAndInOrderWhenTheShardFinishesThem) {
  h.io.holds_tasks = true;
  DirectoryWork& work = h.storage->files->work();
  std::string events;
  const int cancelled = 0;
  for (const char name : {'a', 'b', 'c'}) {
    auto note = [&events, name](FileSystem&) {
      events += name;
      return Status();
    };
    work.run("directory", name == 'b' ? &cancelled : nullptr, note, [&](Status) { events += '.'; });
  }
  work.cancel("directory", &cancelled);
  work.finish("directory");
  run_tasks();
  EXPECT_EQ(events, "a.c.");
  EXPECT_TRUE(work.idle());
}

TEST_F(HeldWorkerTest, AwaitedJobsRunInOrderAndLeaveTheOthersAShare) {
  h.settle();
  h.io.holds_tasks = true;
  DirectoryWork& work = h.storage->files->work();
  std::string order;
  const auto add = [&](char name, char directory) {
    const auto note = [&order, name](FileSystem&) {
      order += name;
      return Status();
    };
    work.run(std::string("lane/") + directory, nullptr, note, nullptr);
  };
  for (const char name : std::string("0123XYabcdefghij")) add(name, name);
  add('k', '0');
  for (const char directory : std::string("bacdefghij0ja")) work.prioritize(std::string("lane/") + directory);
  run_tasks();
  // The jobs 0 to 3 have started at once. Job k waits for job 0, and is still awaited after it.
  EXPECT_EQ(order, "0123bacdefghXijkY");
}

TEST_F(HeldWorkerTest, AJobThatAnAppendWaitsForCountsAsAWrite) {
  const auto nothing = [](FileSystem&) { return Status(); };
  const auto has_stopped = [&] {
    return h.log_dir->health().has_stopped(patience::kWaiters, h.io.time_ns + (2 * patience::kWaiters.oldest_ns()));
  };
  DirectoryWork& jobs = h.storage->files->work();
  h.settle();
  on_shard([&] { jobs.run(h.log->directory(), nullptr, nothing, nullptr); });
  EXPECT_FALSE(has_stopped());
  jobs.run(h.log->directory(), nullptr, nothing, nullptr, DiskQueue::kWrites);
  EXPECT_TRUE(has_stopped());
  run_tasks();
  EXPECT_FALSE(has_stopped());
}

}  // namespace
}  // namespace pelton::storage::directory_work_test
