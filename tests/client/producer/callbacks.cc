// The modes that show on which thread callbacks run, and what happens when buffer.memory is exhausted.
#include <chrono>
#include <cstdio>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "tests/client/producer/driver.h"

namespace pelton::client::test {
namespace {

// Returns a callback that prints "label thread error", where the thread is "caller" or "sender".
DeliveryCallback printing(std::string label) {
  return [label = std::move(label), caller = std::this_thread::get_id()](const RecordMetadata&, const Error& error) {
    std::printf("%s %s %s\n", label.c_str(), std::this_thread::get_id() == caller ? "caller" : "sender",
                name_of(error).c_str());
  };
}

ProducerRecord record_for(const std::string& topic, int32_t partition, std::string_view value) {
  ProducerRecord record;
  record.topic = topic;
  record.partition = partition;
  record.value = value;
  return record;
}

}  // namespace

void run_callbacks(const Arguments& arguments) {
  const std::string& topic = arguments.text("topic");
  size_t threads = thread_count();
  Producer producer = create_producer(arguments);
  std::printf("new-threads %zu\n", thread_count() - threads);

  require_success(producer.send(record_for(topic, 0, "small"), printing("delivered")));
  require_success(producer.flush());

  std::string large(size_t{2} << 20, 'x');
  Error error = producer.send(record_for(topic, 0, large), printing("too-large"));
  std::printf("send-returned %s\n", name_of(error).c_str());

  // The topic's max.message.bytes is smaller than this record, so the broker rejects it.
  require_success(producer.send(record_for(topic, 0, large.substr(0, 50'000)), printing("rejected")));
  require_success(producer.flush());

  std::optional<DeliveryFuture> nested;
  require_success(producer.send(record_for(topic, 0, "outer"), [&](const RecordMetadata&, const Error&) {
    nested = producer.send(record_for(topic, 0, "nested"));
    std::printf("get-in-callback %s\n", name_of(nested->get().error()).c_str());
    std::printf("flush-in-callback %s\n", name_of(producer.flush()).c_str());
  }));
  require_success(producer.flush());
  std::printf("nested %s\n", name_of(nested->get().error()).c_str());

  require_success(producer.close());
  producer.send(record_for(topic, 0, "late"), printing("after-close"));
}

// Each of --rounds rounds sends one record to each of three partitions. After connecting, the mode prints "ready" and
// waits for a line on standard input, so that the test can pause the broker.
void run_buffer(const Arguments& arguments) {
  const std::string& topic = arguments.text("topic");
  Producer producer = create_producer(arguments);
  producer.send(record_for(topic, 0, "warm-up"),
                [](const RecordMetadata&, const Error& error) { require_success(error); });
  require_success(producer.flush());
  std::puts("ready");
  std::getchar();
  for (int64_t round = 0; round < arguments.number("rounds", 1); ++round) {
    if (round > 0) require_success(producer.flush());
    for (int32_t partition = 0; partition < 3; ++partition) {
      std::string label = "p" + std::to_string(partition);
      Error error = producer.send(record_for(topic, partition, "value"), printing("callback-" + label));
      std::printf("send-%s %s\n", label.c_str(), name_of(error).c_str());
    }
  }
  (void)producer.close(std::chrono::milliseconds(arguments.number("close-ms", 30'000)));
}

}  // namespace pelton::client::test
