// TopicDirectory: brings the cluster's metadata to the threads that send, and stops refreshing idle topics.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string_view>
#include <vector>

#include "client/net/cluster.h"
#include "client/producer/producer_config.h"
#include "client/producer/topic.h"
#include "client/producer/wait_budget.h"
#include "client/runtime/runtime.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::client::detail::produce {

// Returns whether waiting for another refresh is pointless.
inline bool is_permanent(const Error& error) { return error && !error.retriable(); }

class TopicDirectory {
 public:
  TopicDirectory(const ProducerConfig& config, Runtime& runtime, Cluster& cluster)
      : config_(config), runtime_(runtime), cluster_(cluster) {}

  // Any thread may call the following methods.
  [[nodiscard]] Topic* find(std::string_view name) const { return table_.find(name); }
  [[nodiscard]] std::vector<Topic*> all() const { return table_.all(); }
  // Fails if the name is not a legal topic name.
  Expected<Topic*> add(std::string_view name);
  // Waits until the topic is open and has the partition, and returns its partition count.
  Expected<int32_t> wait_for(Topic& topic, int32_t partition, WaitBudget& budget);
  // The caller holds the topic's lock.
  void post_refresh(Topic& topic);
  // Explains why the topic or its partition has not appeared in time. The caller holds the topic's lock.
  Error timeout_error(const Topic& topic, int32_t partition);
  // Fails present and future waiters.
  void close();

  // The following methods are for the loop thread.
  void refresh(Topic& topic);
  void update(Topic& topic, const TopicMetadata& metadata);
  // Fails the threads that are waiting now.
  void fail_waiters(const Error& error);
  // Keeps the cluster's last connection error for timeout_error().
  void copy_connection_error();
  // The cluster has been closed, and must not be used again.
  void stop();

 private:
  void forget_idle_topics();

  const ProducerConfig& config_;
  Runtime& runtime_;
  Cluster& cluster_;
  TopicTable table_;
  std::atomic<bool> closed_{false};
  bool stopped_ = false;
  Timer idle_timer_ = Timer::bind<&TopicDirectory::forget_idle_topics>(this);

  // A waiting thread cannot ask the cluster, so a timer copies its last error until the awaited metadata arrives.
  Timer error_timer_ = Timer::bind<&TopicDirectory::copy_connection_error>(this);
  std::atomic<int32_t> waiters_{0};
  std::mutex error_mutex_;
  Error connection_error_;
};

}  // namespace pelton::client::detail::produce
