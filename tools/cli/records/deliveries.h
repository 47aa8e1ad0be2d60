// Keeps track of the records that a producing command could not deliver, and bounds the time that Ctrl-C takes.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <thread>

#include "pelton/producer.h"

namespace pelton::cli {

// The producer must outlive this object. The destructor closes the producer, so no callback runs afterwards.
class Deliveries {
 public:
  // Calls catch_interrupts(). A few seconds after an interrupt, the producer is closed, which ends any wait in it.
  explicit Deliveries(client::Producer& producer);
  ~Deliveries();

  // Any thread may call these two.
  void add_failure(const client::Error& error);
  [[nodiscard]] int64_t failures() const { return failures_.load(std::memory_order_relaxed); }

  // Waits for all callbacks, and returns an error if any of the `sent` records was not delivered.
  client::Error finish(int64_t sent);

 private:
  void close_after_interrupt(const std::stop_token& stop);

  client::Producer& producer_;
  std::atomic<int64_t> failures_ = 0;
  std::mutex mutex_;
  client::Error first_failure_;
  std::jthread watcher_;
};

}  // namespace pelton::cli
