// The perf commands measure the throughput of the producer and the consumer, and the latency from one to the other.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <span>
#include <string>
#include <string_view>
#include <thread>

#include "tools/cli/base/terminal.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/perf/commands.h"
#include "tools/cli/perf/payloads.h"
#include "tools/cli/perf/perf_report.h"
#include "tools/cli/records/deliveries.h"
#include "tools/cli/records/stall_guard.h"

namespace pelton::cli {
namespace {

constexpr Option kNumRecordsOption = {"--num-records", "N", "The number of records. Required."};
constexpr Option kRecordSizeOption = {"--record-size", "BYTES", "The size of each value. Required."};
constexpr Option kTimeoutOption = {"--timeout", "MS", "Fail if no record arrives for this long (default: 10000)."};
constexpr Option kIntervalOption = {"--reporting-interval", "MS", "The time between progress lines (default: 5000)."};
constexpr Option kMetricsOption = {"--print-metrics", "", "Add the client's metrics to the result."};
constexpr Option kJsonResultOption = {"--json", "", "Print the result as a JSON object."};

size_t read_record_size(Arguments& arguments) {
  return static_cast<size_t>(arguments.required_number("--record-size", 0, 1 << 30));
}

std::chrono::milliseconds read_timeout(Arguments& arguments) {
  return std::chrono::milliseconds(arguments.number("--timeout", 1, INT32_MAX).value_or(10'000));
}

// Returns records per second, or -1 for no limit.
double read_throughput(Arguments& arguments) {
  std::string text = arguments.text("--throughput", "-1");
  double rate = 0;
  const char* end = std::from_chars(text.data(), text.data() + text.size(), rate).ptr;
  if (*end != '\0' || !(rate == -1 || rate >= 0.001)) {
    arguments.fail(fmt::format("--throughput must be -1 or a positive number, not '{}'", text));
  }
  return rate;
}

void sleep_until_due(PerfClock::time_point start, double due_seconds) {
  using Seconds = std::chrono::duration<double>;
  while (!interrupted()) {
    Seconds left = Seconds(due_seconds) - (PerfClock::now() - start);
    if (left <= Seconds::zero()) return;
    std::this_thread::sleep_for(std::min<Seconds>(left, kWaitSlice));
  }
}

Error no_record_within(std::chrono::milliseconds timeout, int64_t received, int64_t wanted) {
  return {ErrorCode::kTimedOut, fmt::format("received only {} of {} records: no further record arrived within {} ms",
                                            received, wanted, timeout.count())};
}

// Assigns all partitions, and resolves their positions so that this is not part of the measurement.
Error assign_whole_topic(client::Consumer& consumer, const std::string& topic, bool from_end,
                         std::chrono::milliseconds timeout) {
  StallGuard guard(consumer, timeout.count());
  auto partitions = guard.run("the topic's metadata", [&] { return partitions_of(consumer, topic); });
  if (!partitions) return partitions.error();
  auto offsets = guard.run("the topic's offsets", [&] {
    return from_end ? consumer.end_offsets(*partitions) : consumer.beginning_offsets(*partitions);
  });
  if (!offsets) return offsets.error();
  if (Error error = consumer.assign(*partitions)) return error;
  for (const auto& [partition, offset] : *offsets) {
    if (Error error = consumer.seek(partition, offset)) return error;
  }
  return {};
}

Error run_perf_produce(Arguments& arguments) {
  std::string topic = arguments.required_text("--topic");
  int64_t wanted = arguments.required_number("--num-records", 1);
  size_t size = read_record_size(arguments);
  double rate = read_throughput(arguments);
  PerfReport result(arguments, "sent");
  auto producer = Clients(arguments).producer();
  if (!producer) return producer.error();
  if (auto partitions = await_topic(*producer, topic); !partitions) return partitions.error();

  Payloads payloads(size);
  Deliveries deliveries(*producer);
  client::ProducerRecord record{.topic = topic};
  result.start();
  PerfClock::time_point start = PerfClock::now();
  int64_t sent = 0;
  for (; sent < wanted && deliveries.failures() == 0; ++sent) {
    if (rate > 0) sleep_until_due(start, static_cast<double>(sent) / rate);
    if (interrupted()) break;
    record.value = payloads.next();
    // A callback without an error always runs on the sender thread, so `result` needs no lock.
    producer->send(record, [&result, &deliveries, size, sent_at = PerfClock::now()](const client::RecordMetadata&,
                                                                                    const Error& error) {
      if (error) return deliveries.add_failure(error);
      PerfClock::time_point now = PerfClock::now();
      result.add_latency(now - sent_at);
      result.add_records(1, size, now);
    });
  }
  Error undelivered = deliveries.finish(sent);
  Error printed = result.print_result(producer->metrics(), JsonObject().integer("failed", deliveries.failures()));
  return undelivered ? undelivered : printed;
}

Error run_perf_consume(Arguments& arguments) {
  std::string topic = arguments.required_text("--topic");
  int64_t wanted = arguments.required_number("--num-records", 1);
  std::chrono::milliseconds timeout = read_timeout(arguments);
  PerfReport result(arguments, "received");
  Clients clients(arguments);
  clients.set_from_option("max.partition.fetch.bytes", "--fetch-size");
  clients.set_default("auto.offset.reset", "earliest");
  auto consumer = clients.consumer();
  if (!consumer) return consumer.error();
  if (Error error = assign_whole_topic(*consumer, topic, arguments.has("--from-latest"), timeout)) return error;

  catch_interrupts();
  result.start();
  PerfClock::time_point last_record = PerfClock::now();
  Error failure;
  for (int64_t received = 0; received < wanted && !failure && !interrupted();) {
    auto records = consumer->poll(kWaitSlice);
    if (!records) {
      failure = records.error();
    } else if (!records->empty()) {
      int64_t count = std::min(static_cast<int64_t>(records->size()), wanted - received);
      size_t bytes = 0;
      for (const client::ConsumerRecord& record : std::span(records->begin(), static_cast<size_t>(count))) {
        bytes += record.key.value_or("").size() + record.value.value_or("").size();
      }
      received += count;
      last_record = PerfClock::now();
      result.add_records(count, bytes, last_record);
    } else if (PerfClock::now() - last_record >= timeout) {
      failure = no_record_within(timeout, received, wanted);
    }
  }
  Error printed = result.print_result(consumer->metrics());
  return failure ? failure : printed;
}

// Sends one record at a time, and waits until the consumer has received it.
class LatencyRun {
 public:
  explicit LatencyRun(Arguments& arguments)
      : topic_(arguments.required_text("--topic")),
        wanted_(arguments.required_number("--num-records", 1)),
        size_(read_record_size(arguments)),
        timeout_(read_timeout(arguments)),
        result_(arguments, "received") {}

  Error run(client::Producer& producer, client::Consumer& consumer) {
    if (auto partitions = await_topic(producer, topic_); !partitions) return partitions.error();
    if (Error error = assign_whole_topic(consumer, topic_, true, timeout_)) return error;
    Payloads payloads(size_);
    Deliveries deliveries(producer);
    Error failure;
    result_.start();
    while (sent_ < wanted_ && !failure && !interrupted() && deliveries.failures() == 0) {
      sent_at_ = PerfClock::now();
      ++sent_;
      producer.send({.topic = topic_, .value = payloads.next()},
                    [this, &deliveries](const client::RecordMetadata& metadata, const Error& error) {
                      if (error) return deliveries.add_failure(error);
                      acknowledgements_.add(PerfClock::now() - sent_at_);
                      stored_ = metadata;
                    });
      failure = await_record(producer, consumer, deliveries);
    }
    Error undelivered = deliveries.finish(sent_);
    Error printed = result_.print_result({}, JsonObject().raw("ack_latency_ms", acknowledgements_.json()),
                                         fmt::format("Acknowledgement (ms): {}\n", acknowledgements_.text()));
    return undelivered ? undelivered : failure ? failure : printed;
  }

 private:
  Error await_record(client::Producer& producer, client::Consumer& consumer, const Deliveries& deliveries) {
    while (!interrupted() && deliveries.failures() == 0) {
      auto records = consumer.poll(kWaitSlice);
      PerfClock::time_point now = PerfClock::now();
      if (!records) return records.error();
      if (!records->empty()) {
        // Other producers may write to the topic too. The acknowledgement identifies this record.
        if (Error error = producer.flush()) return error;
        if (std::any_of(records->begin(), records->end(), [&](const client::ConsumerRecord& record) {
              return record.partition == stored_.partition && record.offset == stored_.offset;
            })) {
          result_.add_latency(now - sent_at_);
          result_.add_records(1, size_, now);
          break;
        }
      }
      if (now - sent_at_ >= timeout_) return no_record_within(timeout_, sent_ - 1, wanted_);
    }
    return {};
  }

  std::string topic_;
  int64_t wanted_;
  size_t size_;
  std::chrono::milliseconds timeout_;
  PerfReport result_;
  int64_t sent_ = 0;
  PerfClock::time_point sent_at_;
  // The sender thread writes these two. They are read only after a flush.
  Latencies acknowledgements_;
  client::RecordMetadata stored_;
};

Error run_perf_latency(Arguments& arguments) {
  LatencyRun run(arguments);
  Clients clients(arguments);
  clients.set_from_option("acks", "--producer-acks");
  clients.set_default("linger.ms", "0");
  if (clients.get("acks") == "0") arguments.fail("this measurement needs acknowledgements, so acks must be 1 or all");
  auto producer = clients.producer();
  if (!producer) return producer.error();
  auto consumer = clients.consumer();
  if (!consumer) return consumer.error();
  return run.run(*producer, *consumer);
}

}  // namespace

Command perf_produce_command() {
  return {
      .name = "perf produce",
      .summary = "Measure the producer's throughput and the latency of its acknowledgements.",
      .positional = "--topic",
      .options = {{"--topic", "TOPIC", "The topic to write to."},
                  kNumRecordsOption,
                  kRecordSizeOption,
                  {"--throughput", "RATE", "The limit in records per second, or -1 for none (the default)."},
                  kIntervalOption,
                  kMetricsOption,
                  kJsonResultOption},
      .notes =
          "Example:\n"
          "  pelton-cli perf produce load --num-records 1000000 --record-size 100 --command-property acks=1",
      .run = run_perf_produce,
  };
}

Command perf_consume_command() {
  return {
      .name = "perf consume",
      .summary = "Measure the consumer's throughput.",
      .positional = "--topic",
      .options = {{"--topic", "TOPIC", "The topic to read."},
                  kNumRecordsOption,
                  {"--from-latest", "", "Wait for new records instead of starting at the oldest record."},
                  {"--fetch-size", "BYTES", "Set max.partition.fetch.bytes."},
                  kTimeoutOption,
                  kIntervalOption,
                  kMetricsOption,
                  kJsonResultOption},
      .run = run_perf_consume,
  };
}

Command perf_latency_command() {
  return {
      .name = "perf latency",
      .summary = "Measure the latency from producer to consumer, one record at a time.",
      .positional = "--topic",
      .options = {{"--topic", "TOPIC", "The topic to write to and read."},
                  kNumRecordsOption,
                  kRecordSizeOption,
                  {"--producer-acks", "ACKS", "Use 1 or all (the default)."},
                  kTimeoutOption,
                  kIntervalOption,
                  kJsonResultOption},
      .run = run_perf_latency,
  };
}

}  // namespace pelton::cli
