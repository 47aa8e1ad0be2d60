// The modes that send numbered records.
#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <fstream>
#include <string>
#include <thread>

#include "tests/client/producer/driver.h"

namespace pelton::client::test {
namespace {

// Builds the records that the options --topic, --size, --keys and --timestamp describe, and prints their outcomes.
class NumberedRecords {
 public:
  explicit NumberedRecords(const Arguments& arguments)
      : size_(static_cast<size_t>(arguments.number("size", 100))), keys_(arguments.number("keys", 0)) {
    record_.topic = arguments.text("topic");
    if (arguments.has("timestamp")) record_.timestamp = arguments.number("timestamp", 0);
  }

  // The record is valid until the next call.
  const ProducerRecord& record(int64_t number) {
    value_ = numbered_value(number, size_);
    record_.value = value_;
    if (keys_ > 0) {
      key_ = "key-" + std::to_string(number % keys_);
      record_.key = key_;
    }
    return record_;
  }

  void report(int64_t number, const RecordMetadata& metadata, const Error& error) {
    std::printf("%" PRId64 " %d %" PRId64 " %s\n", number, metadata.partition, metadata.offset, name_of(error).c_str());
    ++reported_;
  }

  Error send(Producer& producer, int64_t number) {
    return producer.send(record(number), [this, number](const RecordMetadata& metadata, const Error& error) {
      report(number, metadata, error);
    });
  }

  [[nodiscard]] int64_t reported() const { return reported_; }

 private:
  size_t size_;
  int64_t keys_;
  std::string key_;
  std::string value_;
  ProducerRecord record_;
  std::atomic<int64_t> reported_{0};
};

bool becomes_readable(int descriptor, int timeout_ms) {
  pollfd watched{descriptor, POLLIN, 0};
  return ::poll(&watched, 1, timeout_ms) > 0;
}

}  // namespace

// With --sync 1, each record waits for the future of the previous one. With --await N, the producer is not flushed
// before N callbacks have run.
void run_send(const Arguments& arguments) {
  NumberedRecords records(arguments);
  Producer producer = create_producer(arguments);
  int64_t count = arguments.number("count", 200);
  for (int64_t number = 0; number < count; ++number) {
    if (arguments.has("sync")) {
      DeliveryFuture future = producer.send(records.record(number));
      records.report(number, value_of(future.get()), {});
    } else {
      require_success(records.send(producer, number));
    }
  }
  while (records.reported() < arguments.number("await", 0)) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  require_success(producer.flush());
  require(records.reported() == count, "flush() returned before all callbacks had run");
  require_unchanged_signals();
}

void run_lines(const Arguments& arguments) {
  Producer producer = create_producer(arguments);
  std::ifstream file(arguments.text("file"));
  for (std::string text; std::getline(file, text);) {
    const std::string_view line = text;
    ProducerRecord record{.topic = arguments.text("topic"), .value = line};
    if (size_t colon = line.find(':'); colon != std::string_view::npos) {
      record.key = line.substr(0, colon);
      record.value = line.substr(colon + 1);
    }
    Error error;
    do {
      if (error) std::this_thread::yield();
      error = producer.try_send(record, [](const RecordMetadata&, const Error& outcome) { require_success(outcome); });
    } while (error.code() == ErrorCode::kBufferExhausted);
    require_success(error);
  }
  require_success(producer.close());
}

// Sends 20 records in each millisecond until standard input ends, and then prints "sent N".
void run_stream(const Arguments& arguments) {
  constexpr int64_t kMaxOutstanding = 5000;
  NumberedRecords records(arguments);
  Producer producer = create_producer(arguments);
  int64_t sent = 0;
  while (!becomes_readable(STDIN_FILENO, 1))
    for (int i = 0; i < 20 && sent - records.reported() < kMaxOutstanding; ++i)
      require_success(records.send(producer, sent++));
  require_success(producer.close());
  std::printf("sent %" PRId64 "\n", sent);
}

// Calls Producer::poll() only when poll(2) reports the descriptor, and never flushes. Each round's last batch
// therefore leaves only if the linger timer makes the descriptor readable.
void run_threadless(const Arguments& arguments) {
  constexpr int64_t kRound = 50;
  size_t threads = thread_count();
  NumberedRecords records(arguments);
  ProducerOptions options;
  options.sender_thread = false;
  Producer producer = create_producer(arguments, options);
  auto serve = [&] {
    require(becomes_readable(producer.descriptor(), 30'000), "the descriptor did not become readable");
    require_success(producer.poll());
    require(thread_count() == threads, "the number of threads has changed");
  };
  for (;;) {
    auto partitions = producer.partitions_for(arguments.text("topic"));
    if (partitions) break;
    if (partitions.error().code() != ErrorCode::kWouldBlock) require_success(partitions.error());
    serve();
  }
  for (int64_t sent = 0; sent < arguments.number("count", 200);) {
    for (int64_t i = 0; i < kRound; ++i) require_success(records.send(producer, sent++));
    require(records.reported() == sent - kRound, "a callback ran outside poll()");
    while (records.reported() < sent) serve();
  }
  // An idle producer must not keep the application's event loop spinning.
  for (int polls = 0; becomes_readable(producer.descriptor(), 0); ++polls) {
    require(polls < 100, "the descriptor of an idle producer stays readable");
    require_success(producer.poll());
  }
  require_unchanged_signals();
  require_success(producer.close());
}

}  // namespace pelton::client::test
