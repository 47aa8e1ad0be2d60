// What produce costs at the least: a server that receives Produce-sized requests, writes those of a receive with one
// pwritev into a preallocated file and answers 50 bytes to each; a client with several requests in flight.
// Knows nothing of Kafka. Prints one JSON object with a list: server CPU seconds per GB by request
// size.
//
// usage: raw_produce_ceiling --file path [--sizes 16384,131072] [--bytes n] [--rounds n] [--sync 1]
// --sync 1: what one receive brought is written, made durable by one fdatasync, and then answered.
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "bench/load/client/options.h"
#include "bench/load/client/sockets.h"

namespace pelton::bench {
namespace {

constexpr size_t kAnswer = 50;
constexpr size_t kInFlight = 5;
constexpr size_t kSizeBytes = 4;

struct Cost {
  double cpu_seconds = 0;
  double wall_seconds = 0;
};

Fd open_log(const std::string& path, int64_t bytes) {
  ::unlink(path.c_str());
  Fd file(::open(path.c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0644));
  if (!file.valid()) fail(path);
  if (::fallocate(file.get(), FALLOC_FL_KEEP_SIZE, 0, bytes) != 0) fail("fallocate");
  return file;
}

// Pieces of one size; their bytes.
ssize_t append(const Fd& file, std::span<const iovec> pieces, off_t at) {
  auto bytes = static_cast<ssize_t>(pieces.size() * pieces.front().iov_len);
  if (::pwritev(file.get(), pieces.data(), static_cast<int>(pieces.size()), at) != bytes) fail("pwritev");
  return bytes;
}

// Serves one connection to its end; the CPU it took.
double serve(const Fd& listener, const Fd& file, size_t request, bool sync) {
  Fd socket = accept_one(listener);
  const size_t frame = kSizeBytes + request;
  std::vector<uint8_t> buffer(kInFlight * frame);
  std::array<iovec, kInFlight> pieces;
  const std::array<uint8_t, kInFlight * kAnswer> answer{};
  size_t held = 0;
  off_t position = 0;
  int64_t started = thread_cpu_ns();
  while (true) {
    ssize_t got = ::recv(socket.get(), buffer.data() + held, buffer.size() - held, 0);
    if (got < 0) fail("recv");
    if (got == 0) break;
    held += static_cast<size_t>(got);
    size_t used = 0, answers = 0;
    for (; held - used >= frame; used += frame, ++answers) {
      if (load_be<uint32_t>(buffer.data() + used) != request) fail("a frame of another size");
      pieces[answers] = {buffer.data() + used + kSizeBytes, request};
    }
    if (answers == 0) continue;
    position += append(file, std::span(pieces).first(answers), position);
    if (sync && ::fdatasync(file.get()) != 0) fail("fdatasync");
    send_all(socket, Bytes(answer).first(answers * kAnswer));
    held -= used;
    std::copy_n(buffer.begin() + static_cast<ptrdiff_t>(used), held, buffer.begin());
  }
  return static_cast<double>(thread_cpu_ns() - started) / 1e9;
}

void drive(uint16_t port, size_t request, int64_t count) {
  Fd socket = connect_loopback(port);
  std::vector<uint8_t> frame(kSizeBytes + request, 'p');
  store_be<uint32_t>(frame.data(), static_cast<uint32_t>(request));
  std::array<uint8_t, kAnswer> answer;
  for (int64_t sent = 0, answered = 0; answered < count;) {
    if (sent < count && sent - answered < static_cast<int64_t>(kInFlight)) {
      send_all(socket, frame);
      ++sent;
    } else {
      if (!receive_exact(socket, answer)) fail("the server closed");
      ++answered;
    }
  }
}

Cost measure(const std::string& path, size_t request, int64_t count, bool sync) {
  Fd file = open_log(path, count * static_cast<int64_t>(request));
  uint16_t port = 0;
  Fd listener = listen_loopback(port);
  Cost cost;
  std::thread server([&] { cost.cpu_seconds = serve(listener, file, request, sync); });
  int64_t started = monotonic_ns();
  drive(port, request, count);
  cost.wall_seconds = static_cast<double>(monotonic_ns() - started) / 1e9;
  server.join();
  ::unlink(path.c_str());
  return cost;
}

// Minimum of the rounds: other work on the machine only ever adds.
std::string row(const std::string& path, int64_t request, int64_t bytes, int64_t rounds, bool sync) {
  int64_t count = std::max<int64_t>(bytes / request, 1);
  double gigabytes = static_cast<double>(count * request) / 1e9;
  double cpu = 1e9, rate = 0;
  for (int64_t i = 0; i < rounds; ++i) {
    Cost cost = measure(path, static_cast<size_t>(request), count, sync);
    cpu = std::min(cpu, cost.cpu_seconds / gigabytes);
    rate = std::max(rate, gigabytes * 1e3 / cost.wall_seconds);
  }
  return fmt::format(R"({{"request_bytes": {}, "cpu_s_per_gb": {:.4f}, "mb_per_s": {:.0f}}})",
                     request, cpu, rate);
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  std::string path = options.text("--file", "raw_produce.log");
  std::vector<int64_t> sizes = options.numbers("--sizes", "16384,131072");
  int64_t bytes = options.number("--bytes", 1'000'000'000);
  int64_t rounds = options.number("--rounds", 3);
  bool sync = options.number("--sync", 0) != 0;
  options.done();
  std::string rows;
  for (int64_t size : sizes) rows += (rows.empty() ? "" : ", ") + row(path, size, bytes, rounds, sync);
  fmt::print("{{\"raw_produce\": [{}]}}\n", rows);
}
