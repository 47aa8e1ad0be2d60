// A TCP relay on the loopback interface that delays all bytes, as the link between two zones does. It needs no
// privileges, unlike netem. It acknowledges bytes at once, so TCP's windows do not limit the throughput.
//
// usage: delay_relay --to-port n
// Prints {"port": n}. Each line on standard input sets the round trip in microseconds, which is 0 at first. The program
// exits at the end of that input.
#include <fmt/core.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <iostream>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "bench/load/client/options.h"
#include "bench/load/client/sockets.h"

namespace pelton::bench {
namespace {

constexpr size_t kReadBytes = size_t{256} << 10;
constexpr size_t kMaxQueuedBytes = size_t{64} << 20;
constexpr int64_t kNsPerS = 1'000'000'000;

struct Link {
  Fd client;
  Fd server;
};

// One direction of a connection.
class Direction {
 public:
  Direction(const Fd& from, const Fd& to, const std::atomic<int64_t>& delay_ns)
      : from_(from.get()), to_(to.get()), delay_ns_(delay_ns) {}

  void run() {
    while (is_open_ || !queue_.empty()) {
      const int64_t wait_ns = queue_.empty() ? kNsPerS : queue_.front().due_ns - monotonic_ns();
      if (wait_ns > 0) {
        receive(wait_ns);
      } else if (!send_first()) {
        ::shutdown(from_, SHUT_RDWR);
        break;
      }
    }
    ::shutdown(to_, SHUT_WR);
  }

 private:
  struct Chunk {
    int64_t due_ns;
    std::string bytes;
  };

  void receive(int64_t wait_ns) {
    pollfd readable{.fd = is_open_ && queued_bytes_ < kMaxQueuedBytes ? from_ : -1, .events = POLLIN, .revents = 0};
    const timespec timeout{.tv_sec = wait_ns / kNsPerS, .tv_nsec = wait_ns % kNsPerS};
    if (::ppoll(&readable, 1, &timeout, nullptr) <= 0) return;
    const int64_t due_ns = monotonic_ns() + delay_ns_.load();
    const ssize_t received = ::recv(from_, buffer_.data(), buffer_.size(), 0);
    is_open_ = received > 0;
    if (!is_open_) return;
    queue_.push_back({due_ns, std::string(buffer_.data(), static_cast<size_t>(received))});
    queued_bytes_ += static_cast<size_t>(received);
  }

  bool send_first() {
    const std::string bytes = std::move(queue_.front().bytes);
    queue_.pop_front();
    queued_bytes_ -= bytes.size();
    return ::send(to_, bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes);
  }

  int from_;
  int to_;
  const std::atomic<int64_t>& delay_ns_;
  std::vector<char> buffer_ = std::vector<char>(kReadBytes);
  std::deque<Chunk> queue_;
  size_t queued_bytes_ = 0;
  bool is_open_ = true;
};

[[noreturn]] void serve(const Fd& listener, uint16_t to_port, const std::atomic<int64_t>& delay_ns) {
  for (;;) {
    Fd client = accept_one(listener);
    const auto link = std::make_shared<Link>(std::move(client), try_connect_loopback(to_port));
    if (!link->server.valid()) continue;
    std::thread([link, &delay_ns] { Direction(link->client, link->server, delay_ns).run(); }).detach();
    std::thread([link, &delay_ns] { Direction(link->server, link->client, delay_ns).run(); }).detach();
  }
}

}  // namespace
}  // namespace pelton::bench

int main(int argc, char** argv) {
  using namespace pelton::bench;
  Options options(argc, argv);
  const int64_t to_port = options.number("--to-port", 0);
  options.done();
  require(to_port > 0 && to_port <= UINT16_MAX, "--to-port must be a port");
  // The default slack would add up to 50 microseconds to each direction.
  ::prctl(PR_SET_TIMERSLACK, 1);

  uint16_t port = 0;
  const Fd listener = listen_loopback(port);
  fmt::print("{{\"port\": {}}}\n", port);
  std::fflush(stdout);
  std::atomic<int64_t> delay_ns = 0;
  std::thread([&] { serve(listener, static_cast<uint16_t>(to_port), delay_ns); }).detach();
  for (int64_t round_trip_us = 0; std::cin >> round_trip_us;) delay_ns = round_trip_us * 500;
  ::_exit(0);  // The threads still use the locals.
}
