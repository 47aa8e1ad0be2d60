// ConsumerCore: the application's half of the consumer. Batches are checked and decoded inside poll(), on the calling
// thread, so that the records are in that thread's cache and a large batch does not stall the network.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "client/call/caller.h"
#include "client/call/queries.h"
#include "client/consumer/assignment.h"
#include "client/consumer/batch_fetcher.h"
#include "client/consumer/commit_queue.h"
#include "client/consumer/consumer_config.h"
#include "client/consumer/fetcher.h"
#include "client/consumer/group_state.h"
#include "client/consumer/membership.h"
#include "client/consumer/record_reader.h"
#include "client/runtime/runtime.h"
#include "pelton/consumer.h"

namespace pelton::client::detail {

class ConsumerCore {
 public:
  using Partitions = std::vector<TopicPartition>;

  static constexpr std::chrono::seconds kDefaultCloseTimeout{30};  // The Java consumer has the same default.

  ConsumerCore(ConsumerConfig config, std::unique_ptr<Runtime> runtime);
  ~ConsumerCore() { close(); }

  Error subscribe(Subscription subscription, RebalanceListener listener);
  Error unsubscribe();
  Subscription subscription();
  GroupMetadata group_metadata();
  Error assign(const Partitions& partitions);
  Partitions assignment();
  Error seek(const Partitions& partitions, Lookup lookup, Position position = {});
  Error set_paused(const Partitions& partitions, bool paused);
  Expected<int64_t> position(const TopicPartition& id);
  Expected<ConsumerRecords> poll(std::chrono::milliseconds timeout, std::optional<TopicPartition>& failed);
  void wakeup();
  int descriptor();
  Error commit_positions();
  Error commit(const CommitMap& offsets);
  // Without offsets, it commits the same ones as commit_positions().
  Error commit_async(const CommitMap* offsets, Consumer::CommitCallback callback);
  Error store_offsets(const CommitMap& offsets);
  Expected<CommitMap> committed(const Partitions& partitions);
  Metrics metrics();
  Statistics statistics();
  Error close(std::chrono::milliseconds timeout = kDefaultCloseTimeout);

  // If this is true, the consumer must be neither used nor destroyed.
  [[nodiscard]] bool inherited() const { return caller_.inherited(); }
  [[nodiscard]] const ConsumerConfig& config() const { return config_; }
  Caller& caller() { return caller_; }

 private:
  friend class BatchFetcher;

  // Holds both mutexes, and signals the fetcher afterwards if necessary.
  class Access {
   public:
    explicit Access(ConsumerCore& core) : core_(core), reading_(core.reading_), state(core.assignment_.mutex) {}
    ~Access();
    // Releases both mutexes until the fetcher reports progress or the deadline passes.
    void wait(uint64_t deadline_ns);
    void signal_fetcher();
    void unlock();
    void lock();

   private:
    ConsumerCore& core_;
    std::unique_lock<std::mutex> reading_;

   public:
    std::unique_lock<std::mutex> state;
  };

  template <class Change>
  Error change(const Partitions& partitions, Change apply);
  Expected<AssignedPartition*> find(const TopicPartition& id);
  Expected<ConsumerRecords> poll_until(Access& access, uint64_t deadline_ns, std::optional<TopicPartition>& failed);
  bool has_events();
  void update_descriptor();
  Expected<ConsumerRecords> read_ready(Access& access, std::optional<TopicPartition>& failed);
  void replace_assignment(const Partitions& partitions);
  CommitMap positions();
  Error commit_and_wait(std::unique_lock<std::mutex> lock, const CommitMap& offsets);
  Error commit_before_release(CommitStamp stamp, const CommitMap& offsets);
  void commit_in_background(CommitMap offsets);
  void send_commits(CommitQueue::Batch& batch);
  void run_commit_callbacks(Access& access);
  template <class Work>
  void run_exclusively(Access& access, const Work& work);
  uint64_t now_ns() { return caller_.runtime().loop().io().now_ns(); }

  // These are in batch_fetcher.cc. They move positions and pause partitions, so a Consumer must not use them.
  Error request_batches(const BatchFetcher::Requests& requests);
  Expected<std::vector<FetchedBatches>> take_batches(std::chrono::milliseconds timeout);
  Error read_batches(const FetchedBatches& batches, int64_t offset,
                     const std::function<bool(const ConsumerRecord&)>& visit);

  // These are in consumer_rebalance.cc, and require both mutexes.
  [[nodiscard]] Error check_outside_callback() const;
  Error await_rebalance(Access& access);
  void rebalance(Access& access);
  void drop_lost(Access& access);
  CommitMap offsets_at_revocation();
  Error revoke(Access& access, const Partitions& partitions);
  void release(const Partitions& partitions);
  void assign_held();
  Error end_subscription(Access& access);
  void await_leave(Access& access);

  const ConsumerConfig config_;
  Assignment assignment_;
  GroupState group_;
  Membership membership_;
  Fetcher fetcher_;
  Caller caller_;
  Signal signal_;
  Signal group_signal_;
  std::mutex closing_;
  std::atomic<int32_t> background_commits_{0};
  std::atomic<int32_t> awaited_commits_{0};  // A revocation waits for these commits of the application.

  // This mutex is held while chunks are read or removed. It is locked before the assignment's mutex.
  std::mutex reading_;
  Decompressor decompressor_;

  // The assignment's mutex guards these.
  std::optional<std::thread::id> rebalancer_;  // This thread runs callbacks, and may use the listener without a mutex.
  RebalanceListener listener_;
  CommitQueue commits_;
  bool closed_ = false;
  bool wakeup_ = false;
  uint64_t next_commit_ns_ = UINT64_MAX;
  uint64_t close_deadline_ns_ = UINT64_MAX;
  uint64_t records_consumed_ = 0;
  uint64_t offsets_stored_ = 0;
};

// Runs `work` without the mutexes, so that it can call the consumer. Meanwhile poll() returns no records on any thread.
template <class Work>
void ConsumerCore::run_exclusively(Access& access, const Work& work) {
  rebalancer_ = std::this_thread::get_id();
  access.unlock();
  work();
  access.lock();
  rebalancer_.reset();
  assignment_.progress.notify_all();
}

}  // namespace pelton::client::detail
