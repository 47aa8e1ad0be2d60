// New clients over TLS: each connects, shakes hands in full, asks ApiVersions, and leaves. Sessions are not resumed.
// With a rate they come at times that are set beforehand, whatever the broker does, and what counts is from that time
// to the answer; without one as many come as get through. Prints one JSON object.
//
// usage: handshakes --port n --tls-ca file --pid broker [--per-s 0] [--clients 8] [--seconds 5]
//        --clients: how many shake hands at once, a thread each; who is due beyond waits, and the time counts.
#include <fmt/core.h>
#include <time.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <thread>
#include <vector>

#include "bench/load/client/kafka_client.h"
#include "bench/load/client/latency_histogram.h"
#include "bench/load/client/options.h"

namespace pelton::bench {
namespace {

constexpr int64_t kSecond = 1'000'000'000;

void sleep_until(int64_t at_ns) {
  timespec at{.tv_sec = at_ns / kSecond, .tv_nsec = at_ns % kSecond};
  ::clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &at, nullptr);
}

// What all threads share: whose turn it is, and until when.
struct Load {
  int64_t per_s;
  int64_t begin_ns, end_ns;
  std::atomic<int64_t> next{0};

  int64_t due_ns(int64_t n) const { return per_s == 0 ? monotonic_ns() : begin_ns + n * kSecond / per_s; }
};

struct Shares {
  LatencyHistogram latency;
  int64_t cpu_ns = 0;
};

void run(const Endpoint& endpoint, Load& load, Shares& own) {
  own.cpu_ns = -thread_cpu_ns();
  while (monotonic_ns() < load.end_ns) {
    int64_t due = load.due_ns(load.next++);
    if (due >= load.end_ns) break;
    sleep_until(due);
    KafkaClient client(endpoint);
    own.latency.add_ns(monotonic_ns() - due);
  }
  own.cpu_ns += thread_cpu_ns();
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  Endpoint endpoint = endpoint_of(options);
  int64_t pid = options.number("--pid", 0);
  int64_t per_s = std::max<int64_t>(options.number("--per-s", 0), 0);
  auto clients = static_cast<size_t>(std::max<int64_t>(options.number("--clients", 8), 1));
  int64_t seconds = std::max<int64_t>(options.number("--seconds", 5), 1);
  options.done();
  errno = 0;
  if (!endpoint.tls) fail("--tls-ca is needed");

  int64_t broker_ns = -process_cpu_ns(pid), begin = monotonic_ns();
  Load load{.per_s = per_s, .begin_ns = begin, .end_ns = begin + seconds * kSecond};
  std::vector<Shares> shares(clients);
  std::vector<std::thread> threads;
  for (Shares& own : shares) threads.emplace_back([&] { run(endpoint, load, own); });
  for (std::thread& thread : threads) thread.join();
  broker_ns += process_cpu_ns(pid);
  double wall_s = static_cast<double>(monotonic_ns() - begin) / 1e9;

  Shares all;
  for (const Shares& own : shares) {
    all.latency.merge(own.latency);
    all.cpu_ns += own.cpu_ns;
  }
  auto count = static_cast<double>(all.latency.count());
  fmt::print(R"({{"per_s": {:.0f}, "broker_us": {:.1f}, "client_us": {:.1f}, "answered_us": {}}})"
             "\n",
             count / wall_s, static_cast<double>(broker_ns) / 1e3 / count,
             static_cast<double>(all.cpu_ns) / 1e3 / count, all.latency.json_us());
}
