// Consumers that hold answers up: each asks for a large log through a small receive buffer; some then read 1 KiB a
// second, the others never read. Prints one JSON object when all have asked, goes on until its standard input ends, and
// prints what the slow ones have read.
//
// usage: slow_readers --port n --topic name [--slow 1000] [--never 1000]
#include <fmt/core.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <memory>
#include <vector>

#include "bench/load/client/partition_requests.h"
#include "bench/load/client/topics.h"

namespace pelton::bench {
namespace {

constexpr size_t kReadEachSecond = 1024;
constexpr int kTicksPerSecond = 100;
constexpr int kReceiveBuffer = 4096;
constexpr int32_t kWanted = 50 << 20;

using Readers = std::vector<std::unique_ptr<KafkaClient>>;

// Each of the first `slow` readers once a second, until the standard input ends; the bytes.
int64_t read_slowly(const Readers& readers, size_t slow) {
  std::array<uint8_t, kReadEachSecond> bytes;
  int64_t read = 0, begin = monotonic_ns();
  pollfd end{STDIN_FILENO, POLLIN, 0};
  for (int64_t tick = 0;; ++tick) {
    int64_t left = begin + tick * 1'000'000'000 / kTicksPerSecond - monotonic_ns();
    if (::poll(&end, 1, static_cast<int>(std::max<int64_t>(left, 0) / 1'000'000)) > 0) return read;
    for (size_t i = static_cast<size_t>(tick % kTicksPerSecond); i < slow; i += kTicksPerSecond) {
      ssize_t got = ::recv(readers[i]->fd(), bytes.data(), bytes.size(), MSG_DONTWAIT);
      if (got < 0 && errno != EAGAIN) fail("recv of a slow consumer");
      errno = 0;
      if (got == 0) fail("the broker closed the connection of a slow consumer");
      read += std::max<ssize_t>(got, 0);
    }
  }
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  Endpoint endpoint = endpoint_of(options);
  endpoint.receive_buffer = kReceiveBuffer;
  std::string name = options.text("--topic", "backlog");
  auto slow = static_cast<size_t>(options.number("--slow", 1000));
  auto never = static_cast<size_t>(options.number("--never", 1000));
  options.done();
  raise_descriptor_limit();

  Topic topic = find_topic(endpoint, name);
  Readers readers;
  for (size_t i = 0; i < slow + never; ++i) {
    readers.push_back(std::make_unique<KafkaClient>(endpoint));
    send_fetch(*readers.back(), topic, 0, 0, {.max_bytes = kWanted});
  }
  fmt::print("{{\"readers\": {}}}\n", readers.size());
  std::fflush(stdout);
  fmt::print("{{\"read_bytes\": {}}}\n", read_slowly(readers, slow));
}
