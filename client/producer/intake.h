// Intake: the work of send(). It checks a record, waits for metadata, chooses the partition and appends the record.
//
// A caller that must not wait for metadata parks a copy of its record here instead. The loop thread appends parked
// records in their order, and later records of the topic queue up behind them.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "client/producer/accumulator.h"
#include "client/producer/producer_config.h"
#include "client/producer/producer_metrics.h"
#include "client/producer/record_clock.h"
#include "client/producer/reporter.h"
#include "client/producer/topic_directory.h"
#include "client/producer/wait_budget.h"
#include "pelton/producer.h"
#include "reactor/core/loop.h"

namespace pelton::client::detail::produce {

// The parts of a producer that its intake and its sender both use. They outlive both.
struct SharedParts {
  const ProducerConfig& config;
  Loop& loop;
  Signal& signal;  // It makes the loop thread call Intake::resume() and Sender::collect().
  TopicDirectory& topics;
  Accumulator& accumulator;
  Reporter& reporter;
  ProducerMetrics& metrics;
};

class Intake {
 public:
  Intake(const SharedParts& parts, Partitioner partitioner, RecordClock clock);

  // Any thread may call the following methods.
  // Handles the common case with the least work. If it returns false, nothing has changed and accept() must be called.
  bool accept_quickly(const ProducerRecord& record, DeliveryCallback& callback);
  // After an error the callback has been neither moved from nor called.
  Error accept(const ProducerRecord& record, DeliveryCallback& callback, WaitBudget& budget);
  // Calls accept() without waiting, for a caller that may repeat the call as fast as it can.
  Error try_accept(const ProducerRecord& record, DeliveryCallback& callback);
  Expected<std::vector<PartitionInfo>> partitions_for(std::string_view name, WaitBudget& budget);
  [[nodiscard]] bool has_parked_records() const { return parked_count_ > 0; }

  // The following methods are for the loop thread.
  // Appends or fails the parked records for which that is now possible.
  // With `discard`, they all fail with that error.
  void resume(const Error& discard);

 private:
  struct ParkedRecord : Outstanding::Entry {
    std::string bytes;  // The views of `record` point into it.
    ProducerRecord record;
    DeliveryCallback callback;
    size_t charged_bytes = 0;
    uint64_t deadline_ns = 0;
    uint64_t refreshes = 0;  // The topic had been refreshed this often when the record was parked.
  };
  struct ParkedTopic {
    Topic* topic = nullptr;
    std::list<ParkedRecord> records;
  };

  [[nodiscard]] Error check(const SizedRecord& sized) const;
  Expected<int32_t> wait_for_metadata(Topic& topic, int32_t partition, WaitBudget& budget);
  Expected<int32_t> ask_partitioner(const Topic& topic, const ProducerRecord& record) const;
  [[nodiscard]] int32_t built_in_partition(const ProducerRecord& record, int32_t count) const;
  Error park(Topic& topic, const SizedRecord& sized, DeliveryCallback& callback);
  uint64_t resume(ParkedTopic& parked, const Error& discard);
  bool try_append(Topic& topic, ParkedRecord& parked, Error& error);
  void on_deadline() { parts_.signal.raise(); }

  const SharedParts parts_;
  const Partitioner partitioner_;
  const RecordClock clock_;
  // accept() sets this about once per batch. A record for the same topic needs no lookup.
  std::atomic<Topic*> recent_topic_{nullptr};
  std::mutex parked_mutex_;               // It is taken after a topic's lock.
  std::map<size_t, ParkedTopic> parked_;  // The key is Topic::order. Only the loop thread removes anything.
  std::atomic<size_t> parked_count_{0};
  Timer timer_ = Timer::bind<&Intake::on_deadline>(this);
};

}  // namespace pelton::client::detail::produce
