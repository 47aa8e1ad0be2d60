// CPU that a server spends on replies, by its own process's clock: of a broker that runs already, or of a raw server.
// In a guest whose clock counts instructions, that is a number of instructions. Prints one JSON object.
//
// usage: reply_cost --way plain|kernel|mapped|read --reply bytes ...
//        reply_cost --port n --pid n --request hex ...
//        reply_cost --port n --pid n --produce file ...
//        reply_cost --decryption none|openssl|kernel|kernel-no-pad --produce file ...
//        ... [--count n] [--protocol 1.2|1.3] [--cipher name] [--certificate pem]
//        reply_cost --loop instructions
// `request` is a whole frame, sent again and again; --protocol makes it TLS. --produce names a file with the frame.
#include <fmt/core.h>
#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "bench/guest/produce_server.h"
#include "bench/guest/raw_server.h"
#include "bench/load/client/options.h"
#include "reactor/base/bytes.h"

namespace pelton::bench {
namespace {

constexpr size_t kScratch = 64 * 1024;
// Before the count begins: buffers grow, congestion windows open.
constexpr int64_t kWarmReplies = 8;

std::vector<uint8_t> from_hex(const std::string& text) {
  std::vector<uint8_t> bytes(text.size() / 2);
  for (size_t i = 0; i < bytes.size(); ++i) {
    const char* digits = text.data() + 2 * i;
    if (std::from_chars(digits, digits + 2, bytes[i], 16).ptr != digits + 2) fail("--request is no hex");
  }
  return bytes;
}

std::vector<uint8_t> read_frame(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file) fail(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// The guest has one core, so every server then finds a whole request in its socket, and counts are repeatable.
void run_before_the_server() {
  sched_param priority{.sched_priority = 1};
  if (::sched_setscheduler(0, SCHED_FIFO, &priority) != 0) fail("sched_setscheduler");
}

// Returns the CPU time of a loop that executes this many instructions.
int64_t loop_cpu_ns([[maybe_unused]] int64_t instructions) {
#if defined(__x86_64__)
  int64_t iterations = instructions / 2;
  const int64_t before = process_cpu_ns(::getpid());
  asm volatile("1: dec %0; jg 1b" : "+r"(iterations) : : "cc", "memory");
  return process_cpu_ns(::getpid()) - before;
#else
  fail("--loop needs x86-64");
#endif
}

// The size of each reply.
uint32_t exchange(TlsEnd& end, Bytes request, int64_t count) {
  std::vector<uint8_t> scratch(kScratch);
  uint32_t size = 0;
  for (int64_t i = 0; i < count; ++i) {
    end.write(request);
    std::array<uint8_t, sizeof(uint32_t)> head;
    if (!end.read(head)) fail("the server closed");
    size = load_be<uint32_t>(head.data());
    for (size_t left = size; left > 0;) {
      size_t part = std::min(left, scratch.size());
      if (!end.read({scratch.data(), part})) fail("the server closed");
      left -= part;
    }
  }
  return size;
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  std::string way = options.text("--way", "");
  auto reply = static_cast<size_t>(options.number("--reply", 65536));
  auto port = static_cast<uint16_t>(options.number("--port", 0));
  int64_t pid = options.number("--pid", 0);
  std::vector<uint8_t> request = from_hex(options.text("--request", ""));
  std::string produce = options.text("--produce", "");
  std::string decryption = options.text("--decryption", "");
  int64_t count = options.number("--count", 100);
  TlsChoice choice;
  choice.protocol = options.text("--protocol", "");
  choice.tls = !choice.protocol.empty();
  choice.cipher = options.text("--cipher", "TLS_AES_256_GCM_SHA384");
  choice.certificate = options.text("--certificate", "");
  int64_t loop = options.number("--loop", 0);
  options.done();
  if (loop > 0) {
    fmt::print("{{\"cpu_ns\": {}}}\n", loop_cpu_ns(loop));
    return 0;
  }
  if (!way.empty()) {
    RawServer server = start_raw_server(raw_way(way), choice, reply);
    port = server.port;
    pid = server.pid;
    request.resize(kRawRequest);
  }
  if (!decryption.empty()) {
    RawServer server = start_produce_server(decryption_named(decryption), choice.certificate, produce + ".log");
    port = server.port;
    pid = server.pid;
  }
  if (!produce.empty()) {
    request = read_frame(produce);
    run_before_the_server();
  }
  TlsEnd end = TlsEnd::connect(connect_loopback(port), choice);
  exchange(end, request, kWarmReplies);
  int64_t before = process_cpu_ns(pid);
  uint32_t size = exchange(end, request, count);
  if (!produce.empty()) size = static_cast<uint32_t>(request.size());
  fmt::print("{{\"cpu_ns\": {}, \"bytes\": {}}}\n", process_cpu_ns(pid) - before, int64_t{size} * count);
}
