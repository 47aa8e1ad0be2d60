#include "reactor/linux/task_threads.h"

#include <gtest/gtest.h>
#include <pthread.h>

#include <atomic>
#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <latch>
#include <thread>
#include <vector>

#include "reactor/epoll/epoll_io.h"
#include "tests/unit/reactor/backends.h"

namespace pelton::task_threads_test {
namespace {

using namespace std::chrono_literals;

struct Task {
  explicit Task(std::function<void()> function) : body(std::move(function)) {}
  int32_t work(FileSystem&) {
    body();
    return 0;
  }
  void on_done(int32_t) {}

  std::function<void()> body;
  FileTask task = FileTask::bind<&Task::work, &Task::on_done>(this);
};

void finish(Io& io, const Task& awaited) {
  while (awaited.task.done.pending()) {
    ReadyList ready;
    io.poll(ready, std::nullopt);
    ready.clear_and_dispose([](Completion* done) { done->run(); });
  }
}

bool eventually(const std::function<bool()>& holds) {
  for (int i = 0; i < 30'000 && !holds(); ++i) std::this_thread::sleep_for(1ms);
  return holds();
}

size_t file_threads() {
  size_t count = 0;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    if (std::string name; std::ifstream(task.path() / "comm") >> name && name == "file-worker") ++count;
  }
  return count;
}

TEST(TaskThreadsTest, HungDisksLeaveThreadsForOthersAndIdleThreadsEnd) {
  const auto io = EpollIo::create({.file_threads = std::make_shared<TaskThreads>(16, 10ms)}).value();
  std::latch released(1);
  std::atomic<size_t> hung = 0;
  const auto hang = [&] {
    ++hung;
    released.wait();
  };
  std::deque<Task> tasks;
  for (const size_t total : {8u, 12u, 14u, 16u}) {
    for (int i = 0; i < 50; ++i) io->run_task(tasks.emplace_back(hang).task.on_disk(std::to_string(total)));
    EXPECT_TRUE(eventually([&] { return hung >= total; }));
    Task healthy([] {});
    io->run_task(healthy.task.on_disk("healthy"));
    finish(*io, healthy);
    EXPECT_EQ(hung, total);
  }
  released.count_down();
  for (const Task& task : tasks) finish(*io, task);
  EXPECT_EQ(hung, tasks.size());
  EXPECT_TRUE(eventually([] { return file_threads() == TaskThreads::kSpareThreads; }));
}

// While it exists, pthread_create fails, because the default stack does not fit into the address space.
class ThreadLimit {
 public:
  ThreadLimit() {
    ::pthread_getattr_default_np(&before_);
    pthread_attr_t huge;
    ::pthread_attr_init(&huge);
    ::pthread_attr_setstacksize(&huge, size_t{1} << 60);
    EXPECT_EQ(::pthread_setattr_default_np(&huge), 0);
    ::pthread_attr_destroy(&huge);
  }
  ThreadLimit(const ThreadLimit&) = delete;
  ThreadLimit& operator=(const ThreadLimit&) = delete;
  ~ThreadLimit() {
    ::pthread_setattr_default_np(&before_);
    ::pthread_attr_destroy(&before_);
  }

 private:
  pthread_attr_t before_{};
};

struct LaneJob final : TaskThreads::Job {
  LaneJob(TaskThreads::LaneId id, std::function<void()> function) : body(std::move(function)) { lane = id; }
  void run() override { body(); }

  std::function<void()> body;
};

TEST(TaskThreadsTest, AHungDiskLeavesAThreadAtTheThreadLimit) {
  TaskThreads pool(48);
  pool.start_early();
  const ThreadLimit limit;
  const int no_wake_fd = -1;
  TaskThreads::Client client{.wake_fd = no_wake_fd};
  std::latch released(1);
  std::atomic<size_t> started = 0;
  const auto hang = [&, submitter = std::this_thread::get_id()] {
    ++started;
    ASSERT_NE(std::this_thread::get_id(), submitter);
    released.wait();
  };
  std::deque<LaneJob> jobs;
  for (uint64_t id = 1; id <= 3; ++id) {
    for (uintptr_t kind = 0; kind < 8; ++kind) {
      pool.submit(client, jobs.emplace_back(TaskThreads::LaneId{id, kind}, hang));
    }
  }
  EXPECT_TRUE(eventually([&] { return started >= 3; }));
  std::atomic<bool> served = false;
  LaneJob healthy({.disk = 4}, [&] { served = true; });
  pool.submit(client, healthy);
  EXPECT_TRUE(eventually([&] { return served.load(); }));
  EXPECT_EQ(started, 3u);
  released.count_down();
  EXPECT_TRUE(eventually([&] { return started == jobs.size(); }));
  pool.remove(client);
}

TEST(TaskThreadsTest, ShardsShareThePoolWhileThreadsAndShardsEnd) {
  const auto pool = std::make_shared<TaskThreads>(16, 1ms);
  const auto run_shard = [&](int shard) {
    const std::unique_ptr<Io> io =
        shard % 2 == 0 ? test::make_uring({.file_threads = pool}) : EpollIo::create({.file_threads = pool}).value();
    std::vector<int> runs(8);
    std::deque<Task> tasks;
    for (int& count : runs) tasks.emplace_back([&count] { ++count; });
    for (int round = 1; round <= 50 * shard; ++round) {
      for (Task& each : tasks) io->run_task(each.task.on_disk(std::to_string(round % 5)));
      for (const Task& each : tasks) finish(*io, each);
      ASSERT_EQ(runs, std::vector<int>(8, round));
    }
  };
  std::deque<std::jthread> shards;
  for (int shard = 1; shard <= 4; ++shard) shards.emplace_back(run_shard, shard);
}

}  // namespace
}  // namespace pelton::task_threads_test
