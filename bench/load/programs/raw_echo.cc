// What any answer over loopback takes on this machine, at the rate of a latency row: a server that sends every frame
// back, and a client that sends at times set beforehand and looks at each frame's way there and back from the time at
// which it was to be sent. One connection, a thread on either side. Knows nothing of Kafka. Prints one JSON object.
//
// usage: raw_echo [--frames-per-s 1000] [--bytes 1200] [--warm-up-s 1] [--seconds 5]
#include <fmt/core.h>
#include <poll.h>
#include <sys/socket.h>
#include <time.h>

#include <algorithm>
#include <cerrno>
#include <thread>
#include <vector>

#include "bench/load/client/latency_histogram.h"
#include "bench/load/client/options.h"
#include "bench/load/client/sockets.h"

namespace pelton::bench {
namespace {

constexpr int64_t kSecond = 1'000'000'000;
// Less than the kernel's buffers hold: a client that waits to send while the server waits to answer would never end.
constexpr size_t kUnderWay = 64 * 1024;

struct Load {
  int64_t per_s;
  size_t bytes;
  int64_t warm_up, frames;  // the first ones do not count
};

void serve(const Fd& listener, size_t bytes) {
  Fd socket = accept_one(listener);
  std::vector<uint8_t> frame(bytes);
  while (receive_exact(socket, frame)) send_all(socket, frame);
}

// Waits until there is something to receive, or until the time has come.
bool readable_before(const Fd& socket, int64_t at_ns) {
  int64_t left = std::max<int64_t>(at_ns - monotonic_ns(), 0);
  timespec limit{.tv_sec = left / kSecond, .tv_nsec = left % kSecond};
  pollfd waiting{socket.get(), POLLIN, 0};
  return ::ppoll(&waiting, 1, &limit, nullptr) > 0;
}

void drive(uint16_t port, const Load& load, LatencyHistogram& latency) {
  Fd socket = connect_loopback(port);
  std::vector<uint8_t> out(load.bytes, 'e'), in(load.bytes);
  const int64_t begin = monotonic_ns();
  auto due = [&](int64_t n) { return begin + n * kSecond / load.per_s; };
  const auto under_way = static_cast<int64_t>(std::max<size_t>(kUnderWay / load.bytes, 1));
  for (int64_t sent = 0, back = 0; back < load.frames;) {
    bool may_send = sent < load.frames && sent - back < under_way;
    if (may_send && monotonic_ns() >= due(sent)) {
      send_all(socket, out);
      ++sent;
    } else if (readable_before(socket, may_send ? due(sent) : monotonic_ns() + kSecond)) {
      if (!receive_exact(socket, in)) fail("the server closed");
      if (back >= load.warm_up) latency.add_ns(monotonic_ns() - due(back));
      ++back;
    }
  }
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  int64_t per_s = std::max<int64_t>(options.number("--frames-per-s", 1000), 1);
  auto bytes = static_cast<size_t>(std::max<int64_t>(options.number("--bytes", 1200), 1));
  int64_t warm_up = options.number("--warm-up-s", 1) * per_s;
  Load load{per_s, bytes, warm_up, warm_up + std::max<int64_t>(options.number("--seconds", 5), 1) * per_s};
  options.done();
  uint16_t port = 0;
  Fd listener = listen_loopback(port);
  std::thread server([&] { serve(listener, load.bytes); });
  LatencyHistogram latency;
  drive(port, load, latency);
  server.join();
  fmt::print(R"({{"consumed_us": {}, "curve_us": {}}})"
             "\n",
             latency.json_us(), latency.curve_us());
}
