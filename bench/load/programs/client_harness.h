// The options, clocks and output that the C++ programs of the section `clients` share. The Go and Java programs
// in this folder take the same options and print the same JSON.
//
// usage: PROGRAM produce|latency|consume|fill --port n --topic name --records n [--warm-up n] [--active n]
//   produce   sends records as fast as possible, with a callback for each. With --active they go in turn to that many
//             partitions; otherwise the client's partitioner chooses.
//   latency   sends each record when the sending thread has seen the acknowledgement of the previous one.
//   consume   reads partition 0 from its beginning. It has no warm-up, because prefetching would move work into it.
//   fill      writes JSON values with lz4, for a later consume. Only Pelton's program has this mode.
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <ctime>
#include <string>
#include <string_view>
#include <vector>

#include "bench/load/client/options.h"
#include "bench/load/client/sockets.h"

namespace pelton::bench {

inline constexpr size_t kValueBytes = 100;
inline constexpr int32_t kBatchBytes = 128 * 1024;
inline constexpr int32_t kFetchBytes = 1024 * 1024;

struct ClientLoad {
  ClientLoad(int argc, char** argv) : mode(argc < 2 ? "" : argv[1]) {
    require(mode == "produce" || mode == "latency" || mode == "consume" || mode == "fill",
            "the mode is produce, latency, consume or fill");
    Options options(argc - 1, argv + 1);
    port = static_cast<uint16_t>(options.number("--port", 9092));
    topic = options.text("--topic", "clients");
    records = std::max<int64_t>(options.number("--records", 1), 1);
    warm_up = options.number("--warm-up", 0);
    active = static_cast<int32_t>(options.number("--active", 0));
    options.done();
  }
  [[nodiscard]] std::string bootstrap() const { return fmt::format("127.0.0.1:{}", port); }
  [[nodiscard]] const char* linger_ms() const { return mode == "latency" ? "0" : "5"; }

  std::string mode;
  std::string topic;
  uint16_t port = 0;
  int64_t records = 0;
  int64_t warm_up = 0;
  int32_t active = 0;
};

// Measures the wall time and the CPU time of all threads of this process since its construction.
class Stopwatch {
 public:
  // `more` holds further JSON members, each preceded by a comma.
  void print(int64_t records, std::string_view more = "") const {
    const int64_t cpu_ns = cpu_now() - cpu_start_;
    fmt::print("{{\"records\": {}, \"cpu_ns\": {}, \"wall_ns\": {}{}}}\n", records, cpu_ns,
               monotonic_ns() - wall_start_, more);
  }

 private:
  static int64_t cpu_now() {
    timespec now{};
    ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return now.tv_sec * 1'000'000'000 + now.tv_nsec;
  }

  int64_t cpu_start_ = cpu_now();
  int64_t wall_start_ = monotonic_ns();
};

// Times each call of `round_trip`, which sends one record and waits for its acknowledgement.
template <class RoundTrip>
void print_latency(const ClientLoad& load, const RoundTrip& round_trip) {
  for (int64_t i = 0; i < load.warm_up; ++i) round_trip();
  std::vector<int64_t> samples(static_cast<size_t>(load.records));
  for (int64_t& sample : samples) {
    const int64_t sent = monotonic_ns();
    round_trip();
    sample = monotonic_ns() - sent;
  }
  std::ranges::sort(samples);
  fmt::print("{{\"records\": {}, \"p50_ns\": {}, \"p99_ns\": {}}}\n", samples.size(), samples[samples.size() / 2],
             samples[samples.size() * 99 / 100]);
}

}  // namespace pelton::bench
