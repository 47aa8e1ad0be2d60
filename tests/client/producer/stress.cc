// The stress mode: many threads call every method of one producer. It is also meant to run under ThreadSanitizer.
#include <atomic>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "tests/client/producer/driver.h"

namespace pelton::client::test {
namespace {

// The fields are deliberately not atomic: flush() must order the callbacks' writes before its own return.
struct Outcome {
  int callbacks = 0;
  int32_t partition = -1;
  int64_t offset = -1;

  void set(const RecordMetadata& metadata, const Error& error) {
    require_success(error);
    ++callbacks;
    partition = metadata.partition;
    offset = metadata.offset;
  }
};

// Sends the records numbered from `first`, with every kind of partitioning and with both callbacks and futures.
void send_share(Producer& producer, const std::string& topic, int64_t first, std::vector<Outcome>& outcomes) {
  size_t partitions = value_of(producer.partitions_for(topic)).size();
  for (size_t i = 0; i < outcomes.size(); ++i) {
    std::string key = "key-" + std::to_string(i % 17);
    std::string value = numbered_value(first + static_cast<int64_t>(i), i % 499 == 0 ? 20'000 : 20 + i % 200);
    ProducerRecord record;
    record.topic = topic;
    record.value = value;
    if (i % 3 == 0) record.key = key;
    if (i % 5 == 0) record.partition = static_cast<int32_t>(i % partitions);
    Outcome& outcome = outcomes[i];
    if (i % 251 == 0) {
      DeliveryFuture future = producer.send(record);
      outcome.set(value_of(future.get()), {});
    } else {
      require_success(producer.send(
          record, [&outcome](const RecordMetadata& metadata, const Error& error) { outcome.set(metadata, error); }));
    }
    if (i % 307 == 0) require(!producer.metrics().empty(), "there are no metrics");
    if (i % 701 == 0) {
      require_success(producer.flush());
      require(outcome.callbacks == 1, "flush() returned before a callback had run");
    }
  }
  require_success(producer.flush());
  std::map<int32_t, int64_t> next_offset;
  for (const Outcome& outcome : outcomes) {
    require(outcome.callbacks == 1, "a callback did not run exactly once");
    require(outcome.offset >= next_offset[outcome.partition], "the records of one thread are out of order");
    next_offset[outcome.partition] = outcome.offset + 1;
  }
}

// Closes a producer from two threads while others send. Every record must still get exactly one callback.
void close_while_sending(const Arguments& arguments, int64_t threads, std::chrono::milliseconds timeout) {
  std::atomic<int64_t> sent{0};
  std::atomic<int64_t> callbacks{0};
  Producer producer = create_producer(arguments);
  const std::string topic = arguments.text("topic") + "-closing";
  std::vector<std::thread> workers;
  workers.reserve(static_cast<size_t>(threads) + 2);
  for (int64_t i = 0; i < threads; ++i) {
    workers.emplace_back([&] {
      std::string value(200, 'x');
      ProducerRecord record;
      record.topic = topic;
      record.value = value;
      Error error;
      for (int left = 20'000; !error && left > 0; --left, ++sent)
        error = producer.send(record, [&](const RecordMetadata&, const Error&) { ++callbacks; });
      if (error.code() != ErrorCode::kClosed) require_success(error);
    });
  }
  while (callbacks < 500) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  for (int i = 0; i < 2; ++i) workers.emplace_back([&] { (void)producer.close(timeout); });
  for (std::thread& worker : workers) worker.join();
  require(callbacks == sent, std::to_string(callbacks) + " callbacks ran for " + std::to_string(sent) + " records");
}

}  // namespace

// Each of --threads threads sends --count records. The output has the same lines as that of the send mode.
void run_stress(const Arguments& arguments) {
  int64_t threads = arguments.number("threads", 8);
  int64_t count = arguments.number("count", 2000);
  std::vector<std::vector<Outcome>> outcomes(threads, std::vector<Outcome>(count));
  Producer producer = create_producer(arguments);
  std::vector<std::thread> workers;
  workers.reserve(static_cast<size_t>(threads));
  for (int64_t i = 0; i < threads; ++i)
    workers.emplace_back([&, i] { send_share(producer, arguments.text("topic"), i * count, outcomes[i]); });
  for (std::thread& worker : workers) worker.join();
  require_success(producer.close());
  int64_t number = 0;
  for (const std::vector<Outcome>& share : outcomes)
    for (const Outcome& outcome : share)
      std::printf("%" PRId64 " %d %" PRId64 " NONE\n", number++, outcome.partition, outcome.offset);
  for (int timeout_ms : {0, 2, 30'000}) close_while_sending(arguments, threads, std::chrono::milliseconds(timeout_ms));
}

}  // namespace pelton::client::test
