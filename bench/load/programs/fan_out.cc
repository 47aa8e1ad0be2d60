// One producer at a steady rate and many consumers at the end of its partition: how long from sending a batch to
// having it, and what the broker's CPU is for each byte delivered. Consumers keep one Fetch outstanding each, in
// a session, as clients do. Prints one JSON object.
//
// usage: fan_out --port n [--tls-ca file] --pid n --topic name [--consumers 50] [--batches-per-s 500] [--records 10]
//          [--value-bytes 1024] [--seconds 10] [--warm-up-s 2]
// The topic is there, of one partition, and empty.
#include <fmt/core.h>
#include <sys/epoll.h>
#include <time.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "bench/load/client/latency_histogram.h"
#include "bench/load/client/options.h"
#include "bench/load/client/partition_requests.h"
#include "bench/load/client/session_consumer.h"
#include "bench/load/client/topics.h"
#include "proto/messages/produce.h"

namespace pelton::bench {
namespace {

constexpr int kEvents = 64;
constexpr int kPollMs = 100;

struct Load {
  Endpoint endpoint;
  int64_t pid;
  size_t consumers;
  int64_t batches_per_s;
  int32_t records;
  size_t value_bytes;
  int64_t seconds;
  int64_t warm_up_s;

  int64_t batches() const { return batches_per_s * (seconds + warm_up_s); }
};

// When each batch was to be sent, by its number: a stall counts for all that it held back.
using SentTimes = std::vector<std::atomic<int64_t>>;

// Keeps the rate by the clock: a late answer does not hold the next batch back, up to `kInFlight` of them.
class Producer {
 public:
  Producer(const Load& load, const Topic& topic, SentTimes& sent)
      : load_(load), sent_(sent), client_(load.endpoint),
        frame_(produce_frame(client_, topic, 0, -1, make_batch(load.records, load.value_bytes))) {}

  void run() {
    const int64_t begin = monotonic_ns();
    int64_t in_flight = 0;
    for (int64_t i = 0; i < load_.batches(); ++i) {
      int64_t due = begin + i * 1'000'000'000 / load_.batches_per_s;
      sent_[static_cast<size_t>(i)] = due;
      sleep_until(due);
      client_.send_frame(frame_);
      if (++in_flight < kInFlight) continue;
      produced_at(client_.receive<proto::ProduceResponse>());
      --in_flight;
    }
    for (; in_flight > 0; --in_flight) produced_at(client_.receive<proto::ProduceResponse>());
  }

 private:
  static constexpr int64_t kInFlight = 5;

  static void sleep_until(int64_t at_ns) {
    timespec at{.tv_sec = at_ns / 1'000'000'000, .tv_nsec = at_ns % 1'000'000'000};
    ::clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &at, nullptr);
  }

  const Load& load_;
  SentTimes& sent_;
  KafkaClient client_;
  std::vector<uint8_t> frame_;
};

class Consumers {
 public:
  Consumers(const Load& load, const Topic& topic, const SentTimes& sent)
      : load_(load), sent_(sent), epoll_(::epoll_create1(EPOLL_CLOEXEC)) {
    for (size_t i = 0; i < load.consumers; ++i) {
      consumers_.push_back(std::make_unique<SessionConsumer>(load.endpoint, topic, FetchLimits{}));
      epoll_event event{.events = EPOLLIN, .data = {.u64 = i}};
      if (::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, consumers_[i]->fd(), &event) != 0) fail("epoll_ctl");
      consumers_[i]->send();
    }
  }

  // Until every consumer has every batch.
  void run() {
    const int64_t counted_from = load_.warm_up_s * load_.batches_per_s;
    int64_t cpu_at_start = 0, left = static_cast<int64_t>(load_.consumers) * load_.batches();
    std::array<epoll_event, kEvents> events;
    while (left > 0) {
      int count = ::epoll_wait(epoll_.get(), events.data(), kEvents, kPollMs);
      for (int i = 0; i < count; ++i) {
        SessionConsumer& consumer = *consumers_[events[static_cast<size_t>(i)].data.u64];
        int64_t first = consumer.offset() / load_.records;
        size_t bytes = consumer.receive();
        int64_t now = monotonic_ns(), end = consumer.offset() / load_.records;
        left -= end - first;
        if (end > counted_from && started_ns_ == 0) {
          started_ns_ = now;
          cpu_at_start = process_cpu_ns(load_.pid);
        }
        if (started_ns_ != 0) bytes_ += bytes;
        for (int64_t batch = std::max(first, counted_from); batch < end; ++batch)
          latency_.add_ns(now - sent_[static_cast<size_t>(batch)]);
        if (end < load_.batches()) consumer.send();
      }
    }
    cpu_ns_ = process_cpu_ns(load_.pid) - cpu_at_start;
  }

  void report() {
    double gigabytes = static_cast<double>(bytes_) / 1e9;
    fmt::print(R"({{"consumers": {}, "gigabytes": {:.4f}, "seconds": {:.2f}, )"
               R"("cpu_s_per_gb": {:.4f}, "consumed_us": {}}})"
               "\n",
               load_.consumers, gigabytes, static_cast<double>(monotonic_ns() - started_ns_) / 1e9,
               static_cast<double>(cpu_ns_) / 1e9 / gigabytes, latency_.json_us());
  }

 private:
  const Load& load_;
  const SentTimes& sent_;
  Fd epoll_;
  std::vector<std::unique_ptr<SessionConsumer>> consumers_;
  LatencyHistogram latency_;
  size_t bytes_ = 0;
  int64_t started_ns_ = 0;
  int64_t cpu_ns_ = 0;
};

void run(const Load& load, const Topic& topic) {
  SentTimes sent(static_cast<size_t>(load.batches()));
  Producer producer(load, topic, sent);
  Consumers consumers(load, topic, sent);
  std::thread produces([&] { producer.run(); });
  consumers.run();
  produces.join();
  consumers.report();
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  auto positive = [&](const char* name, int64_t otherwise) {
    return std::max<int64_t>(options.number(name, otherwise), 1);
  };
  Load load{.endpoint = endpoint_of(options),
            .pid = options.number("--pid", 0),
            .consumers = static_cast<size_t>(positive("--consumers", 50)),
            .batches_per_s = positive("--batches-per-s", 500),
            .records = static_cast<int32_t>(positive("--records", 10)),
            .value_bytes = static_cast<size_t>(positive("--value-bytes", 1024)),
            .seconds = positive("--seconds", 10),
            .warm_up_s = positive("--warm-up-s", 2)};
  std::string name = options.text("--topic", "fan-out");
  options.done();
  raise_descriptor_limit();
  run(load, find_topic(load.endpoint, name));
}
