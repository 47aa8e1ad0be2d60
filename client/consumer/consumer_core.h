// ConsumerCore: the application's half of the consumer. Batches are checked and decoded inside poll(), on the calling
// thread, so that the records are in that thread's cache and a large batch does not stall the network.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "client/consumer/assignment.h"
#include "client/consumer/caller.h"
#include "client/consumer/consumer_config.h"
#include "client/consumer/fetcher.h"
#include "client/consumer/queries.h"
#include "client/consumer/record_reader.h"
#include "client/runtime/runtime.h"
#include "pelton/consumer.h"

namespace pelton::client::detail {

class ConsumerCore {
 public:
  using Partitions = std::vector<TopicPartition>;

  ConsumerCore(ConsumerConfig config, std::unique_ptr<Runtime> runtime);
  ~ConsumerCore() { close(); }

  Error assign(const Partitions& partitions);
  Partitions assignment();
  Error seek(const Partitions& partitions, Lookup lookup, int64_t offset = -1);
  Error set_paused(const Partitions& partitions, bool paused);
  Expected<int64_t> position(const TopicPartition& id);
  Expected<ConsumerRecords> poll(std::chrono::milliseconds timeout, std::optional<TopicPartition>& failed);
  void wakeup();
  Error commit_positions();
  Error commit(const CommitMap& offsets);
  Expected<CommitMap> committed(const Partitions& partitions);
  Metrics metrics();
  Error close();

  [[nodiscard]] const ConsumerConfig& config() const { return config_; }
  Caller& caller() { return caller_; }

 private:
  // Holds both mutexes, and signals the fetcher afterwards if necessary.
  class Access {
   public:
    explicit Access(ConsumerCore& core) : core_(core), reading_(core.reading_), state(core.assignment_.mutex) {}
    ~Access();
    // Releases both mutexes until the fetcher reports progress or the deadline passes.
    void wait(uint64_t deadline_ns);
    void signal_fetcher();

   private:
    ConsumerCore& core_;
    std::unique_lock<std::mutex> reading_;

   public:
    std::unique_lock<std::mutex> state;
  };

  template <class Change>
  Error change(const Partitions& partitions, Change apply);
  Expected<AssignedPartition*> find(const TopicPartition& id);
  Expected<ConsumerRecords> read_ready(Access& access, std::optional<TopicPartition>& failed);
  CommitMap positions();
  void commit_in_background(CommitMap offsets);
  uint64_t now_ns() { return caller_.runtime().loop().io().now_ns(); }

  const ConsumerConfig config_;
  Assignment assignment_;
  Fetcher fetcher_;
  Caller caller_;
  Signal signal_;
  std::mutex closing_;
  std::atomic<int32_t> background_commits_{0};

  // This mutex is held while chunks are read or removed. It is locked before the assignment's mutex.
  std::mutex reading_;
  Decompressor decompressor_;

  // The assignment's mutex guards these.
  bool closed_ = false;
  bool wakeup_ = false;
  uint64_t next_commit_ns_ = UINT64_MAX;
  uint64_t records_consumed_ = 0;
};

}  // namespace pelton::client::detail
