#include "storage/object/store_threads.h"

#include <fmt/format.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <ctime>
#include <list>
#include <mutex>
#include <utility>
#include <vector>

#include "reactor/linux/task_threads.h"

namespace pelton::storage {
namespace {

using Operations = std::list<std::shared_ptr<StoreOperation>>;

timespec one_second_from_now(clockid_t clock) {
  timespec time{};
  ::clock_gettime(clock, &time);
  ++time.tv_sec;
  return time;
}

// The workers share its ownership, because one that hangs in a system call outlives the backend.
struct WorkerPool {
  StoreResult<void> run(StoreOperation& operation) const {
    using enum StoreError::Kind;
    // Keys can come from the metadata topic, and must not lead out of the bucket or the directory.
    std::string key = operation.type == StoreOperation::Type::kList ? operation.key + "x" : operation.key;
    if (key.empty() || key.contains('\0') || has_key_part(key, ".") || has_key_part(key, ".."))
      return store_failure(kRefused, "the key is invalid");
    if (operation.uses_file && operation.file.get() < 0)
      return store_failure(kLocalFile, "the descriptor of the local file cannot be duplicated");
    if (operation.type == StoreOperation::Type::kGetRange) {
      auto [position, length] = operation.range;
      if (length == 0) return {};
      if (position + length < position) return store_failure(kDamaged, "the range is invalid");
    }
    if (auto wanted = operation.heartbeat(); !wanted) return wanted;
    return driver->run(operation);
  }

  void work() {
    constexpr int kNiceIncrement = 5;  // The shards take precedence.
    ::pthread_setname_np(::pthread_self(), "store-worker");
    ::setpriority(PRIO_PROCESS, 0, ::getpriority(PRIO_PROCESS, 0) + kNiceIncrement);
    std::unique_lock lock(mutex);
    while (true) {
      has_work.wait(lock, [this] { return stopping || workers.size() > wanted_workers || !waiting.empty(); });
      if (stopping || waiting.empty()) break;
      auto entry = waiting.begin();
      running.splice(running.end(), waiting, entry);
      StoreOperation& operation = **entry;
      lock.unlock();
      StoreResult<void> result = run(operation);
      operation.file.reset(-1);
      operation.finish(result ? StoreResult<StoreOutput>(std::move(operation.output))
                              : std::unexpected(std::move(result.error())));
      lock.lock();
      running.erase(entry);
    }
    if (stopping) return;  // The backend's destructor joins this thread.
    std::erase(workers, ::pthread_self());
    ::pthread_detach(::pthread_self());
  }

  std::unique_ptr<StoreDriver> driver;
  std::mutex mutex;
  std::condition_variable has_work;
  Operations waiting;
  Operations running;
  std::vector<pthread_t> workers;
  size_t wanted_workers = 0;  // Idle workers above this number end.
  std::atomic<bool> stopping{false};
};

class StoreThreads final : public StoreBackend {
 public:
  StoreThreads(std::unique_ptr<StoreDriver> driver, std::chrono::milliseconds timeout,
               std::chrono::milliseconds idle_period)
      : timeout_(timeout), idle_period_(idle_period) {
    pool_->driver = std::move(driver);
    ::sem_init(&wakeup_, 0, 0);
    auto body = [](void* self) -> void* {
      static_cast<StoreThreads*>(self)->supervise();
      return nullptr;
    };
    started_ = start_thread_without_signals(supervisor_, body, this);
  }

  ~StoreThreads() override {
    pool_->stopping = true;
    ::sem_post(&wakeup_);
    if (started_) ::pthread_join(supervisor_, nullptr);
    pool_->has_work.notify_all();
    timespec deadline = one_second_from_now(CLOCK_REALTIME);
    for (pthread_t worker : pool_->workers)
      if (::pthread_timedjoin_np(worker, nullptr, &deadline) != 0) ::pthread_detach(worker);
    ::sem_destroy(&wakeup_);
  }

  [[nodiscard]] bool started() const { return started_; }

  // It takes no lock, because a worker that has lost its core must not stall a shard.
  void submit(std::shared_ptr<StoreOperation> operation) override {
    auto* node = new Submitted{std::move(operation), submitted_.load()};
    while (!submitted_.compare_exchange_weak(node->older, node)) {
    }
    ::sem_post(&wakeup_);
  }

 private:
  struct Submitted {
    std::shared_ptr<StoreOperation> operation;
    Submitted* older;
  };

  void supervise() {
    ::pthread_setname_np(::pthread_self(), "store");
    for (bool stopping = false; !stopping;) {
      timespec deadline = one_second_from_now(CLOCK_MONOTONIC);
      ::sem_clockwait(&wakeup_, CLOCK_MONOTONIC, &deadline);
      std::scoped_lock lock(pool_->mutex);
      stopping = pool_->stopping;
      queue_submitted();
      abandon_older_than(stopping ? StoreClock::time_point::max() : StoreClock::now() - timeout_);
      adjust_workers();
    }
  }

  void queue_submitted() {
    auto position = pool_->waiting.end();
    for (std::unique_ptr<Submitted> node(submitted_.exchange(nullptr)); node != nullptr; node.reset(node->older)) {
      position = pool_->waiting.insert(position, std::move(node->operation));
      pool_->has_work.notify_one();
    }
  }

  void abandon_older_than(StoreClock::time_point limit) {
    auto abandon = [&](const std::shared_ptr<StoreOperation>& operation) {
      if (operation->last_heartbeat.load() >= limit) return false;
      operation->finish(
          store_failure(StoreError::Kind::kUnavailable, fmt::format("no progress for {} ms", timeout_.count())));
      return true;
    };
    std::ranges::for_each(pool_->running, abandon);
    while (!pool_->waiting.empty() && abandon(pool_->waiting.front())) pool_->waiting.pop_front();
  }

  // It goes by the peak demand, because workers wake in rotation, and a light load would leave none idle for long.
  void adjust_workers() {
    const size_t demand = std::min(pool_->waiting.size() + pool_->running.size(), kMaxStoreWorkers);
    peak_demand_ = std::max(peak_demand_, demand);
    pool_->wanted_workers = std::max(pool_->wanted_workers, demand);
    if (StoreClock::now() >= period_end_) {
      period_end_ = StoreClock::now() + idle_period_;
      pool_->wanted_workers = std::exchange(peak_demand_, demand);
      if (pool_->workers.size() > pool_->wanted_workers) pool_->has_work.notify_all();
    }
    start_workers(demand);
  }

  void start_workers(size_t demand) {
    using Share = std::shared_ptr<WorkerPool>;
    auto body = [](void* argument) -> void* {
      std::unique_ptr<Share> share(static_cast<Share*>(argument));
      (*share)->work();
      return nullptr;
    };
    while (pool_->workers.size() < demand) {
      auto* share = new Share(pool_);
      pthread_t worker{};
      if (!start_thread_without_signals(worker, body, share)) {
        delete share;
        return;
      }
      pool_->workers.push_back(worker);
    }
  }

  const std::chrono::milliseconds timeout_;
  const std::chrono::milliseconds idle_period_;
  const std::shared_ptr<WorkerPool> pool_ = std::make_shared<WorkerPool>();
  std::atomic<Submitted*> submitted_{nullptr};
  sem_t wakeup_{};
  pthread_t supervisor_{};
  bool started_ = false;
  size_t peak_demand_ = 0;
  StoreClock::time_point period_end_;
};

}  // namespace

std::unique_ptr<StoreBackend> start_store_threads(std::unique_ptr<StoreDriver> driver,
                                                  std::chrono::milliseconds timeout,
                                                  std::chrono::milliseconds idle_period) {
  auto threads = std::make_unique<StoreThreads>(std::move(driver), timeout, idle_period);
  return threads->started() ? std::move(threads) : nullptr;
}

}  // namespace pelton::storage
